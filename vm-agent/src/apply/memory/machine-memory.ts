import { type ResourceKind, UNDO_BY_KIND } from '@muster/contexts/resources/resource.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ContextReference } from '@muster/protocol/wire/machines.ts'
import { type Static, Type } from 'typebox'

/** File of the memory below a state directory. */
export const MEMORY_FILE = 'memory.json'

const Owned = { uid: Type.Integer(), gid: Type.Integer() }
const Before = Type.Union([
  Type.Object({
    type: Type.Literal('file'),
    mode: Type.Integer(),
    size: Type.Integer(),
    mtimeMs: Type.Number(),
    ...Owned,
  }),
  Type.Object({ type: Type.Literal('directory'), mode: Type.Integer(), mtimeMs: Type.Number(), ...Owned }),
  Type.Object({ type: Type.Literal('link'), target: Type.String(), ...Owned }),
])
const Commands = Type.Array(Type.Array(Type.String()))

/** A path that a context has made or replaced. */
const EntryTrace = Type.Object({
  of: Type.Literal('entry'),
  /** Canonical. */
  path: Type.String(),
  /** The entry before the first context changed it. */
  before: Type.Union([Before, Type.Null()]),
  /** Its content among the kept ones; null: that was not changed, or there is none; `too-large`: it was not kept. */
  content: Type.Union([Type.String(), Type.Null()]),
  /** The entry that a context left, see `recognize`. */
  after: Type.String(),
})
export type EntryTrace = Static<typeof EntryTrace>

/** Lines in a file that others may own too, see `TextChange`. */
const LinesTrace = Type.Object({
  of: Type.Literal('lines'),
  path: Type.String(),
  change: Type.Object({
    places: Type.Array(
      Type.Object({
        at: Type.Integer(),
        above: Type.Union([Type.String(), Type.Null()]),
        added: Type.Array(Type.String()),
        removed: Type.Array(Type.String()),
      }),
    ),
    openEndAfter: Type.Optional(Type.Integer()),
  }),
})
export type LinesTrace = Static<typeof LinesTrace>

/** Something on the running system: the commands that made it so last, and those that bring back what was first. */
const EffectTrace = Type.Object({ of: Type.Literal('effect'), what: Type.String(), done: Commands, undo: Commands })
export type EffectTrace = Static<typeof EffectTrace>

const Login = Type.Object({ shell: Type.String(), gid: Type.Integer() })
const AccountTrace = Type.Object({
  of: Type.Literal('account'),
  name: Type.String(),
  /** Null: a context has made the account. */
  before: Type.Union([Login, Type.Null()]),
  after: Login,
  /** Groups that a context has put it into. */
  joined: Type.Array(Type.String()),
  /** No context names it any more. */
  isLocked: Type.Boolean(),
})
export type AccountTrace = Static<typeof AccountTrace>

const PasswordTrace = Type.Object({
  of: Type.Literal('password'),
  user: Type.String(),
  /** Kept content: the password field and the day of its last change, with a colon between. */
  before: Type.String(),
  /** Mark of the field that a context left. */
  after: Type.String(),
})
export type PasswordTrace = Static<typeof PasswordTrace>

const GroupTrace = Type.Object({ of: Type.Literal('group'), name: Type.String() })
export type GroupTrace = Static<typeof GroupTrace>

const Trace = Type.Union([EntryTrace, LinesTrace, EffectTrace, AccountTrace, PasswordTrace, GroupTrace])
/** One thing that a resource has left on the machine, with what it takes to put it back. Never a plain secret. */
export type Trace = Static<typeof Trace>

const MadeResource = Type.Object({
  address: Type.String(),
  kind: Type.Unsafe<ResourceKind>(Type.Union(Object.keys(UNDO_BY_KIND).map((kind) => Type.Literal(kind)))),
  /** As `describeResource` has it: secrets are masked. */
  summary: Type.String(),
  /** Tells another wish for the same address, see `wishOf`. */
  wish: Type.String(),
  traces: Type.Array(Trace),
})
/** A resource that a context has made on this machine. */
export type MadeResource = Static<typeof MadeResource>

const MachineMemory = Type.Object({
  version: Type.Literal(1),
  /** The context that the machine has now. */
  context: Type.Union([ContextReference, Type.Null()]),
  /** Goes into all marks, so that they cannot be looked up. */
  salt: Type.String(),
  resources: Type.Array(MadeResource),
  /** Directories, and files for lines, that were made on the way: they go when they are empty. */
  parents: Type.Array(Type.String()),
})
/** Memory of a machine: the resources of its contexts. */
export type MachineMemory = Static<typeof MachineMemory>

/** The memory in a text; undefined when there is none, or it cannot be understood. */
export function decodeMemory(text: string | null): MachineMemory | undefined {
  return decodeJson(MachineMemory, text)
}

/** The text of a memory: the same for the same memory. */
export function encodeMemory(memory: MachineMemory): string {
  return `${JSON.stringify(memory, null, 1)}\n`
}
