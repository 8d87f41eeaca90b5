import { Type } from 'typebox'
import type { VolumeRecord } from './volume-record.ts'

const { Optional } = Type
const Text = Type.String()

/** The stored form of a `VolumeRecord`, which describes its fields. */
export const StoredVolumeRecord = Type.Unsafe<VolumeRecord>(
  Type.Object({
    id: Text,
    name: Text,
    account: Type.Object({ owner: Text, login: Text, groups: Type.Array(Text) }),
    phase: Type.Enum(['pending', 'requested', 'creating', 'found', 'ready', 'deleting', 'lost']),
    since: Type.Number(),
    createdAt: Type.Number(),
    request: Optional(Type.Object({ sizeGiB: Type.Number(), flavor: Text, image: Text })),
    volume: Optional(
      Type.Object({
        id: Text,
        state: Text,
        sizeGiB: Type.Number(),
        attachments: Type.Array(Type.Object({ instance: Text, state: Text })),
      }),
    ),
    reservedGiB: Type.Number(),
    isNew: Type.Boolean(),
    cluster: Optional(Type.Object({ id: Text, name: Text, service: Text })),
    writer: Optional(Text),
    deletedBy: Optional(Type.Enum(['owner', 'cloud-owner', 'agent'])),
    billedUntil: Type.Number(),
  }),
)
