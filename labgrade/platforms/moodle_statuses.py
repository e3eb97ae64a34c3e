"""The words with which a status begins in Moodle's worksheet, from the language packs (`submissionstatus_*`).

A draft needs no entry: it is the only status that ends with text in parentheses.
"""

from labgrade.base.spelling import letters
from labgrade.platforms.common import Status

LANGUAGES: dict[str, dict[Status, list[str]]] = {
    "Dutch": {
        "submitted": ["Opdracht ingestuurd om te beoordelen"],
        "reopened": ["Heropend"],
        "no submission": ["Geen ingestuurde opdracht", "Geen inzending"],
    },
    "English": {
        "submitted": ["Submitted for grading", "Submitted"],
        "reopened": ["Reopened"],
        "no submission": ["No submission"],
    },
    "French": {
        "submitted": ["Remis pour évaluation"],
        "reopened": ["Rouvert"],
        "no submission": ["Pas de travail remis", "Non remis"],
    },
    "German": {
        "submitted": ["Zur Bewertung abgegeben"],
        "reopened": ["Erneut geöffnet"],
        "no submission": ["Keine Abgabe"],
    },
    "Italian": {
        "submitted": ["Consegnato per la valutazione"],
        "reopened": ["Riaperto"],
        "no submission": ["Consegna mancante"],
    },
    "Japanese": {
        "submitted": ["評定のために提出済み"],
        "reopened": ["再オープン"],
        "no submission": ["提出なし"],
    },
    "Portuguese": {
        "submitted": ["Submetido para avaliação", "Enviado para avaliação"],
        "reopened": ["Reaberta", "Reaberto"],
        "no submission": ["Não submetido", "Nenhuma submissão", "Nenhum envio"],
    },
    "Spanish": {
        "submitted": ["Enviado para calificar"],
        "reopened": ["Reabierto"],
        "no submission": ["Sin entrega", "No entregado"],
    },
    "Swedish": {
        "submitted": ["Inlämnad för betygssättning", "Inlämnad för betygsättning"],
        "reopened": ["Återöppnad"],
        "no submission": ["Ingen inlämning"],
    },
}

STATUSES: dict[str, Status] = {
    letters(text): status for language in LANGUAGES.values() for status, texts in language.items() for text in texts
}
"""The meaning of each text, in the form of `letters`."""
