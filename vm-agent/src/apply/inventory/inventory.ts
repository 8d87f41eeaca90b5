import { type ResourceKind, UNDO_BY_KIND } from '@muster/contexts/resources/resource.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { type Static, Type } from 'typebox'
import { UnitOpening } from '../openings/opening.ts'

/** Name of the inventory file in the state directory. */
export const INVENTORY_FILE = 'memory.json'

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

/** A path that a context created or replaced. */
const EntryTrace = Type.Object({
  of: Type.Literal('entry'),
  /** Canonical. */
  path: Type.String(),
  /** The entry before the first context changed it. */
  before: Type.Union([Before, Type.Null()]),
  /** Name of the saved original content; null if it was unchanged or absent; `too-large` if it was not saved. */
  content: Type.Union([Type.String(), Type.Null()]),
  /** Fingerprint of the file as the agent wrote it, before any script or person could change it. */
  written: Type.Optional(Type.String()),
  /** For keys and sudo rules: the hashes of those whom that file lets in; see `granteeOf`. */
  grantees: Type.Optional(Type.Array(Type.String())),
  /** Fingerprint of the entry as the context left it; see `fingerprintEntry`. */
  after: Type.String(),
})
export type EntryTrace = Static<typeof EntryTrace>

/** Lines edited in a file that others may also manage; see `TextChange`. */
const LinesTrace = Type.Object({
  of: Type.Literal('lines'),
  path: Type.String(),
  change: Type.Object({
    ranges: Type.Array(
      Type.Object({
        at: Type.Integer(),
        above: Type.Union([Type.String(), Type.Null()]),
        added: Type.Array(Type.String()),
        removed: Type.Array(Type.String()),
      }),
    ),
    openEndAfter: Type.Optional(Type.Integer()),
  }),
  /** For keys and sudo rules: the hash of each added line, by the hash of what it grants; see `grantOf`. */
  grants: Type.Optional(Type.Record(Type.String(), Type.String())),
  /** By the hash of everyone whom these lines let in: the hashes of what other lines granted them at that time. */
  grantees: Type.Optional(Type.Record(Type.String(), Type.Array(Type.String()))),
})
export type LinesTrace = Static<typeof LinesTrace>

/** A change to the running system: the commands that last made it, and those that restore the original state. */
const EffectTrace = Type.Object({ of: Type.Literal('effect'), what: Type.String(), done: Commands, undo: Commands })
export type EffectTrace = Static<typeof EffectTrace>

const Login = Type.Object({ shell: Type.String(), gid: Type.Integer(), comment: Type.Optional(Type.String()) })
const AccountTrace = Type.Object({
  of: Type.Literal('account'),
  name: Type.String(),
  /** Null if a context created the account. */
  before: Type.Union([Login, Type.Null()]),
  after: Login,
  /** Groups that a context added it to. */
  joined: Type.Array(Type.String()),
  /** Groups that a context removed it from. */
  left: Type.Optional(Type.Array(Type.String())),
  /** Whether it was locked because no context declares it any more. */
  isLocked: Type.Boolean(),
})
export type AccountTrace = Static<typeof AccountTrace>

const PasswordTrace = Type.Object({
  of: Type.Literal('password'),
  user: Type.String(),
  /** Name of the saved content: the original password field and the day of its last change, separated by a colon. */
  before: Type.String(),
  /** Digest of the password field as the context left it. */
  after: Type.String(),
})
export type PasswordTrace = Static<typeof PasswordTrace>

const GroupTrace = Type.Object({ of: Type.Literal('group'), name: Type.String() })
export type GroupTrace = Static<typeof GroupTrace>

const PackagesTrace = Type.Object({
  of: Type.Literal('packages'),
  /** All packages that were new in the transactions that installed this one. */
  added: Type.Array(Type.String()),
  /** The requested version that was installed; empty for any version, and null if the installation did not finish. */
  version: Type.Union([Type.String(), Type.Null()]),
})
export type PackagesTrace = Static<typeof PackagesTrace>

const Trace = Type.Union([PackagesTrace, EntryTrace, LinesTrace, EffectTrace, AccountTrace, PasswordTrace, GroupTrace])
/** One change that a resource made to the machine, with the data needed to revert it. Never contains a plain secret. */
export type Trace = Static<typeof Trace>

const ManagedResource = Type.Object({
  address: Type.String(),
  kind: Type.Unsafe<ResourceKind>(Type.Union(Object.keys(UNDO_BY_KIND).map((kind) => Type.Literal(kind)))),
  /** From `describeResource`, with secrets masked. */
  summary: Type.String(),
  /** Distinguishes different specs for the same address; see `specDigestOf`. */
  specDigest: Type.String(),
  /** As in `RestartResource`. */
  paths: Type.Optional(Type.Array(Type.String())),
  traces: Type.Array(Trace),
})
/** A resource that a context created or changed on this machine. */
export type ManagedResource = Static<typeof ManagedResource>

const KeptFile = Type.Object({
  /** Its former entries in `applied` and `resources`. It has no resource if the agent never had to write it. */
  applied: Type.String(),
  resource: Type.Optional(ManagedResource),
})
/** A file that was left as it was when its context stopped declaring it. */
export type KeptFile = Static<typeof KeptFile>

/** `content` is a name in the store of originals, and `after` is what the context had left; see the traces. */
const LocalState = Type.Union([
  Type.Object({
    of: Type.Literal('file'),
    path: Type.String(),
    content: Type.String(),
    mode: Type.Integer(),
    ...Owned,
    after: Type.String(),
  }),
  Type.Object({
    of: Type.Literal('password'),
    content: Type.String(),
    lastChange: Type.String(),
    /** Whether leaving has left the password in place. */
    hasStayed: Type.Optional(Type.Boolean()),

    after: Type.String(),
  }),
  Type.Object({
    of: Type.Literal('account'),
    shell: Type.String(),
    removedFrom: Type.Array(Type.String()),
    expiry: Type.String(),
    after: Type.String(),
  }),
  /** A file that a script had changed: as it was when the context left, and as leaving made it. */
  Type.Object({ of: Type.Literal('lines'), content: Type.String(), closed: Type.String() }),
  Type.Object({ of: Type.Literal('off') }),
])
/** What people had made of a resource when its context left. */
export type LocalState = Static<typeof LocalState>

const SshRule = Type.Object({ port: Type.Integer(), add: Type.Array(Type.String()), remove: Type.Array(Type.String()) })
/** A change of the firewall that let ssh answer on a new port, with the commands that made it and that revert it. */
export type SshRule = Static<typeof SshRule>

const AddedPackage = Type.Object({
  /** The names whose installation brought it. */
  requests: Type.Array(Type.String()),
  /** Set while no context needs it: its daemons, as they were before they were stopped. */
  stopped: Type.Optional(Type.Array(UnitOpening)),
})
/** A package that a context has installed. It stays on record after that context has left. */
export type AddedPackage = Static<typeof AddedPackage>

const Inventory = Type.Object({
  version: Type.Literal(1),
  /** The machine's current context. */
  context: Type.Union([ContextReference, Type.Null()]),
  /** Salt for all digests, so that they cannot be looked up in precomputed tables. */
  salt: Type.String(),
  resources: Type.Array(ManagedResource),
  /** The declarations that were applied in full, by address; see `digestApplied`. */
  applied: Type.Optional(Type.Record(Type.String(), Type.String())),
  /** By address, oldest first. */
  keptFiles: Type.Optional(Type.Record(Type.String(), KeptFile)),
  /** By address and digest of the declaration, oldest first. */
  localStates: Type.Optional(Type.Record(Type.String(), LocalState)),
  sshRules: Type.Optional(Type.Array(SshRule)),
  /** Parent directories, and files for edited lines, that were created implicitly. They are removed once empty. */
  parents: Type.Array(Type.String()),
  packages: Type.Optional(Type.Record(Type.String(), AddedPackage)),
  /** The records of scripts that were committed with it, so that a lost one is not taken for an empty one. */
  stateFiles: Type.Optional(Type.Array(Type.String())),
})
/** The inventory of resources that contexts manage on this machine, comparable to Terraform state. */
export type Inventory = Static<typeof Inventory>

export const INVENTORY_FORMAT = storedFormat('vm-agent/inventory', Inventory, {
  recovery:
    'Restore it from a backup, or move it and applied-contexts.json out of the folder. The agent then cannot withdraw what earlier contexts have set up, so check their users, keys and sudo rules by hand.',
})

/** Encodes an inventory deterministically. */
export function encodeInventory(inventory: Inventory): string {
  return `${JSON.stringify(inventory, null, 1)}\n`
}
