"""The messages that have reached the services of a group, for the checks of hunts."""

from raft.api import ApplyMsg


class Deliveries:
    """How far each instance of one group has got through the log. An instance is a server and its incarnation."""

    def __init__(self) -> None:
        self._delivered: dict[tuple[int, int], int] = {}  # by instance: the last index that its service has received
        self._commands: dict[tuple[int, int], int] = {}  # the same, but snapshots do not count
        self._installing: set[tuple[int, int]] = set()  # the instances whose services have received a snapshot
        self._snapshots: dict[int, int] = {}  # by a snapshot's hash: the last index for which a service has made it

    def see_snapshot(self, index: object, snapshot: object) -> None:
        if isinstance(index, int) and isinstance(snapshot, bytes):
            self._snapshots[hash(snapshot)] = max(index, self._snapshots.get(hash(snapshot), 0))

    def see_delivery(self, instance: tuple[int, int], message: ApplyMsg) -> None:
        if message.SnapshotValid:
            self._installing.add(instance)
        index = message.SnapshotIndex if message.SnapshotValid else message.CommandIndex
        is_valid = message.SnapshotValid or message.CommandValid
        if is_valid and isinstance(index, int):
            self._delivered[instance] = max(index, self._delivered.get(instance, 0))
            if not message.SnapshotValid:
                self._commands[instance] = index

    def delivered(self, instance: tuple[int, int]) -> int:
        """Return the last index that an instance's service has received on applyCh, or 0."""
        return self._delivered.get(instance, 0)

    def last_command(self, instance: tuple[int, int]) -> int:
        """Return the index of the last command that an instance's service has received, or 0."""
        return self._commands.get(instance, 0)

    def has_installed(self, instance: tuple[int, int]) -> bool:
        return instance in self._installing

    def covers(self, snapshot: bytes, index: int) -> bool:
        """Return whether a saved snapshot may include an index. That is possible if no service has made these bytes."""
        return bool(snapshot) and self._snapshots.get(hash(snapshot), index) >= index
