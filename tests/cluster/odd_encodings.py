"""Encodes a request, given as a dictionary, in unusual ways that leave its meaning for etcd 3.7 unchanged."""

import random

from google.protobuf.descriptor import FieldDescriptor as Field

VARINT, FIXED64, BYTES, START_GROUP, END_GROUP, FIXED32 = range(6)
# Field 0, an unclosed and an unopened group, wire type 7, a missing value, 65 bits, and a field number above 32 bits.
MALFORMED = [bytes.fromhex(each) for each in ("0000", "7b", "7c", "7f", "7a7f", "78ffffffffffffffffff02", "8a808080800100")]


def wire_type(field) -> int:
    return BYTES if field.type in (Field.TYPE_BYTES, Field.TYPE_STRING, Field.TYPE_MESSAGE) else VARINT


class Encoder:
    def __init__(self, draw: random.Random, rate: float, malformed: bool = False):
        self.draw, self.rate, self.malformed = draw, rate, malformed

    def sometimes(self) -> bool:
        return self.draw.random() < self.rate

    def varint(self, value: int) -> bytes:
        value &= (1 << 64) - 1
        size = max(1, -(-value.bit_length() // 7))
        if self.sometimes() and self.sometimes():
            size = self.draw.randint(size, 10)
        return bytes(value >> 7 * i & 0x7F | (0x80 if i < size - 1 else 0) for i in range(size))

    def record(self, number: int, value: int | bytes) -> bytes:
        if isinstance(value, bytes):
            return self.varint(number << 3 | BYTES) + self.varint(len(value)) + value
        return self.varint(number << 3) + self.varint(value)

    def ignored(self, descriptor) -> bytes:
        """An unknown field, or a known one with the wrong wire type."""
        number = self.draw.choice([*descriptor.fields_by_number, 15, (1 << 29) - 1])
        field = descriptor.fields_by_number.get(number)
        bodies = {VARINT: b"\x7f", FIXED64: b"\x01" * 8, BYTES: b"\x01z", FIXED32: b"\x01" * 4,
                  START_GROUP: self.record(1, b"outside") + self.varint(number << 3 | END_GROUP)}
        kind = self.draw.choice([kind for kind in bodies if field is None or kind != wire_type(field)])
        return self.varint(number << 3 | kind) + bodies[kind]

    def replaced(self, field) -> bytes:
        """An occurrence that a later one overrides."""
        if field.type == Field.TYPE_MESSAGE:
            return self.record(field.number, self.record(1, b"\x1a\x01z"))
        return self.record(field.number, b"outside" if wire_type(field) == BYTES else 1)

    def occurrences(self, field, value) -> list[bytes]:
        if field.is_repeated:
            return [self.record(field.number, self.encode(field.message_type, each) if field.message_type else each)
                    for each in value or ()]
        if value is None and (field.containing_oneof or field.message_type or not self.sometimes()):
            return []
        before = []
        if field.containing_oneof and self.sometimes():
            other = self.draw.choice([each for each in field.containing_oneof.fields if each.number != field.number])
            before = [self.replaced(field), self.replaced(other)]
        if field.message_type:
            records = self.records(field.message_type, value)
            cut = self.draw.randint(0, len(records))
            parts = [records[:cut], records[cut:]] if self.sometimes() else [records]
            return before + [self.record(field.number, b"".join(part)) for part in parts]
        if self.sometimes():
            before.append(self.replaced(field))
        value = value or (b"" if wire_type(field) == BYTES else 0)
        if field.type == Field.TYPE_BOOL and self.sometimes():
            value <<= self.draw.randrange(64)
        if field.type == Field.TYPE_ENUM and self.sometimes():
            value += 1 << 32
        if field.type == Field.TYPE_STRING and self.malformed and self.sometimes():
            value += b"\xff"
        return [*before, self.record(field.number, value)]

    def records(self, descriptor, values: dict) -> list[bytes]:
        assert set(values) <= set(descriptor.fields_by_name), (descriptor.name, values)
        queues = [self.occurrences(field, values.get(field.name)) for field in descriptor.fields]
        while self.sometimes():
            queues.append([self.ignored(descriptor)])
        turns = [queue for queue in queues for _ in queue]
        if self.sometimes():
            self.draw.shuffle(turns)
        records = [queue.pop(0) for queue in turns]
        if self.malformed and self.sometimes():
            records.append(self.draw.choice(MALFORMED))
        return records

    def encode(self, descriptor, values: dict) -> bytes:
        return b"".join(self.records(descriptor, values))
