"""A score goes to a student only if the name of the file fits nobody else."""

import pytest

from support.course.small_course import PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("rows", "file", "student"),
    [
        (["Name,Vorname", "Ott,Martin", "Martin,Eva"], "martin_ott.py", "Martin Ott"),
        (["Name,Surname", "Martin,Ott", "Eva,Martin"], "eva_martin.py", "Eva Martin"),
        (["Nom,Prénom", "Ott,Martin", "Martin,Eva"], "martin_ott.py", "Martin Ott"),
        (["Name,First name", "Martin Ott,Marty", "Eva Martin,Eva"], "martin_ott.py", "Martin Ott"),
        (["Name,Etunimi", "Ott,Martin", "Martin,Eva"], "martin_ott.py", ""),
        (["Name,Email", "Eva Martin,martin@example.org"], "martin_ott.py", ""),
        (["Name,Vorname", "Martin,Eva", "Ott,Martin"], "martin.py", ""),
        (["Name,Vorname", "Martin,Eva"], "martin_ott.py", ""),
        (["Name,ID", "Tim Wu,2026"], "zoe_king_2026.py", ""),
        (["Name,ID", "Tim Wu,2026"], "raft_2026.py", "Tim Wu"),
        (["Name", "Martin"], "martin_ott.py", ""),
        (["Name", "Martin", "Ott"], "martin_raft_final_v2.py", "Martin"),
    ],
)
def test_file_is_matched_by_all_parts_of_a_name(course, rows, file, student):
    course.write("class.csv", "\n".join(rows))
    course.write(f"in/{file}", PASSES)
    printed = course.grade("--roster=class.csv")
    assert [grade["names"] for grade in course.grades().values()] == [student]
    assert ("questions" in printed) == (not student)


def test_rows_and_groups_that_the_staff_may_mean_otherwise_get_a_note(course):
    course.write("class.csv", "Name,Group\nWei Li,Team 1\nWei Li,2\nAda Bos,team 1\n")
    course.write("groups.csv", "Name,Group\nAda Bos,3\n")
    course.write("in/ada_bos.py", PASSES)
    printed = course.grade("--roster=class.csv", "--groups=groups.csv")
    assert "count as one student (Wei Li)" in printed
    assert "'Team 1', 'team 1' count as different groups" in printed
    assert "the groups in groups.csv count, although class.csv has others" in printed
