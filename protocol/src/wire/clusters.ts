import { type Static, Type } from 'typebox'
import { idSchema, Timestamp } from './common.ts'
import { Deprecation } from './entry-notices.ts'
import { SHARED_FIELDS } from './sharing.ts'

export const ClusterId = idSchema('clu')

/** Name of a cluster, service, cloud or port: a DNS label, since services are found as `NAME.service.muster`. */
export const ClusterLabel = Type.String({
  pattern: '^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$',
  maxLength: 63,
  description: 'lower-case letters, digits and dashes, with no dash at either end',
})

/** PeerId of an Ed25519 key. */
export const PeerId = Type.String({
  pattern: '^12D3Koo[1-9A-HJ-NP-Za-km-z]{45}$',
  description: 'a PeerId that starts with 12D3Koo',
})

/** Number of a place of a service in a cloud, and of its generation. */
const SlotNumber = Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 })
const Multiaddr = Type.String({
  minLength: 1,
  maxLength: 256,
  pattern: '^[^\\s\\u0000-\\u001f]+$',
  description: 'an address without spaces, such as /ip4/192.0.2.1/tcp/4001',
})
const MachineCount = Type.Integer({ minimum: 0, maximum: 100_000 })

/** Test of a port of a service. A command runs in the VM, without a shell. */
export const ServiceProbe = Type.Union([
  Type.Object({ type: Type.Literal('tcp') }),
  Type.Object({
    type: Type.Literal('http'),
    path: Type.String({
      minLength: 1,
      maxLength: 256,
      pattern: '^/[!-~]*$',
      description: 'a path that starts with / and has no spaces',
    }),
  }),
  Type.Object({
    type: Type.Literal('command'),
    command: Type.Array(Type.String({ minLength: 1, maxLength: 1024 }), { minItems: 1, maxItems: 32 }),
  }),
])
export type ServiceProbe = Static<typeof ServiceProbe>

/** A port that every member of a service listens at. */
export const ProvidedPort = Type.Object({
  name: ClusterLabel,
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
  probe: Type.Optional(ServiceProbe),
})
export type ProvidedPort = Static<typeof ProvidedPort>

/**
 * `singleton` one place in the whole cluster · `per-cloud` its own places in each cloud · `scalable` workers, as many
 * as are needed
 */
export const ServiceKind = Type.Union([Type.Literal('singleton'), Type.Literal('per-cloud'), Type.Literal('scalable')])
export type ServiceKind = Static<typeof ServiceKind>

/** Words that a cloud's owner has put on flavors and images, all of which must be there. */
const Tags = Type.Array(Type.String({ minLength: 1, maxLength: 60 }), { maxItems: 16 })
/** Names in single clouds, by the name of the cloud; they count more than the other wishes. */
const NamesByCloud = Type.Record(ClusterLabel, Type.String({ minLength: 1, maxLength: 255 }))

/** Least size of a machine: the cheapest flavor that has it is taken, else the smallest. */
export const FlavorWish = Type.Object({
  cpus: Type.Optional(Type.Integer({ minimum: 1, maximum: 4096 })),
  memoryMiB: Type.Optional(Type.Integer({ minimum: 1, maximum: 64 * 1024 * 1024 })),
  diskGiB: Type.Optional(Type.Integer({ minimum: 1, maximum: 1024 * 1024 })),
  tags: Type.Optional(Tags),
  names: Type.Optional(NamesByCloud),
})
export type FlavorWish = Static<typeof FlavorWish>

/** The system of a machine; without any wish, the image that the cloud's owner has chosen. */
export const ImageWish = Type.Object({
  /** Version of CernVM, such as 4 or 4.6. */
  cernvm: Type.Optional(
    Type.String({ pattern: '^[0-9]{1,3}(\\.[0-9]{1,3}){0,2}$', description: 'a version such as 4.6' }),
  ),
  tags: Type.Optional(Tags),
  names: Type.Optional(NamesByCloud),
})
export type ImageWish = Static<typeof ImageWish>

/** Where a queue is read: `slurm`, `htcondor` of the machine itself · `command` prints it as JSON, see `queue-report.ts`. */
export const Demand = Type.Object({
  source: ClusterLabel,
  /** Runs on the machine every few seconds, without a shell. */
  command: Type.Optional(Type.Array(Type.String({ minLength: 1, maxLength: 1024 }), { minItems: 1, maxItems: 32 })),
})
export type Demand = Static<typeof Demand>

/** Machines that their cloud may take back, for less money; where it has none, all are ordinary. */
export const SpotWish = Type.Object({
  /** Part of the machines in each cloud, rounded down. */
  share: Type.Number({ minimum: 0, maximum: 1 }),
  /** Whether an ordinary machine is made while there is none to be had. @default false */
  fallback: Type.Optional(Type.Boolean()),
})
export type SpotWish = Static<typeof SpotWish>

/** A folder of a machine. Its copies must fit into what is sent between clouds; see `kept-copies.ts`. */
const KeptFolder = Type.String({
  maxLength: 255,
  pattern: '^(/(?!\\.{1,2}(/|$))[^/\\u0000-\\u001f\\u007f]+)+$',
  description: 'an absolute path such as /var/spool/queue, without a slash at its end',
})

/** A service of a cluster. Fields that a kind has no use for are refused. */
export const ClusterService = Type.Object({
  name: ClusterLabel,
  kind: ServiceKind,
  provides: Type.Optional(Type.Array(ProvidedPort, { maxItems: 8 })),
  /** Places of a fixed service, in each cloud where it is per cloud; without it, as many as are authorized. */
  count: Type.Optional(Type.Integer({ minimum: 1, maximum: 1000 })),
  /** Bounds of a scalable service. */
  min: Type.Optional(MachineCount),
  max: Type.Optional(MachineCount),
  slotsPerVm: Type.Optional(Type.Integer({ minimum: 1, maximum: 4096 })),
  idleSeconds: Type.Optional(Type.Integer({ minimum: 10, maximum: 7 * 86_400 })),
  /** A machine that is to end has so long to finish its work. @default 86400 */
  drainSeconds: Type.Optional(Type.Integer({ minimum: 10, maximum: 90 * 86_400 })),
  /** Its machines fetch their work from a queue that Muster does not see; each cloud fills itself while they find some. */
  vacuum: Type.Optional(Type.Boolean()),
  /** With `vacuum`: a machine that ends earlier has found no work; then none is started for as long. */
  fizzleSeconds: Type.Optional(Type.Integer({ minimum: 10, maximum: 7 * 86_400 })),
  /** Scalable services only. */
  spot: Type.Optional(SpotWish),
  /** For workers that follow a queue: price counts before weight, and they move to a cloud that is much cheaper. @default false */
  moveForPrice: Type.Optional(Type.Boolean()),
  /** `NAME` or `NAME@VERSION` of a context of the owner, `OWNER/NAME` of one that somebody else lets her use. */
  context: Type.Optional(
    Type.String({
      pattern: '^([a-z][a-z0-9._-]{1,39}/)?[^\\u0000-\\u001f\\u007f@/]{1,100}(@[1-9][0-9]{0,6})?$',
      description: 'the name of a context, or NAME@VERSION; OWNER/NAME when it is shared with you',
    }),
  ),
  /** Values for the parameters of that context; those of type `secret` are drawn for the cluster. */
  parameters: Type.Optional(
    Type.Record(
      Type.String({ pattern: '^[a-z0-9-]{1,63}$' }),
      Type.Union([Type.String({ maxLength: 4096 }), Type.Number(), Type.Boolean()]),
    ),
  ),
  flavor: Type.Optional(FlavorWish),
  image: Type.Optional(ImageWish),
  /** `public`: its machines get an address that people reach from outside the cloud; fixed services only. */
  access: Type.Optional(Type.Literal('public')),
  /** Services that must work before this one starts. */
  dependsOn: Type.Optional(Type.Array(ClusterLabel, { maxItems: 16 })),
  /** Its queue decides how many workers there are; fixed services only. */
  demand: Type.Optional(Demand),
  /** Folders that the next machine of a place gets as this one had them; fixed services only. */
  keep: Type.Optional(Type.Array(KeptFolder, { minItems: 1, maxItems: 8 })),
})
export type ClusterService = Static<typeof ClusterService>

/** A cloud of a cluster; the coordinator admits its machines when no agent is named. */
export const ClusterCloud = Type.Object({
  name: ClusterLabel,
  /**
   * `OWNER/NAME` of a cloud that somebody else lets this account use. It must be written out: a stranger could open a cloud
   * with the name of a missing one, and get the contexts.
   */
  cloud: Type.Optional(
    Type.String({
      pattern: '^[a-z][a-z0-9._-]{1,39}/[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$',
      description: 'OWNER/NAME of a cloud that is open to you',
    }),
  ),
  agents: Type.Optional(
    Type.Array(Type.Object({ peer: PeerId, addresses: Type.Array(Multiaddr, { maxItems: 8 }) }), { maxItems: 8 }),
  ),
  /** Share beside other clouds. */
  weight: Type.Optional(Type.Integer({ minimum: 0, maximum: 1000 })),
  /** Fewest workers of a queue there: of the service with the smallest machines. */
  min: Type.Optional(MachineCount),
  /** Most machines there. */
  max: Type.Optional(MachineCount),
  /** Machines for a queue have to find no room elsewhere for so long before services of this cloud are started for them. */
  openAfterSeconds: Type.Optional(Type.Integer({ minimum: 0, maximum: 7 * 86_400 })),
  /** Without workers for so long, those services end. */
  closeAfterSeconds: Type.Optional(Type.Integer({ minimum: 10, maximum: 7 * 86_400 })),
})
export type ClusterCloud = Static<typeof ClusterCloud>

/**
 * What a cluster may take in a day or month, in UTC, over all its clouds: money, or machine hours. Once it is spent, no
 * workers are started; those that run go on.
 */
export const Budget = Type.Object({
  amount: Type.Optional(Type.Number({ minimum: 0, maximum: 1e9 })),
  currency: Type.Optional(Type.String({ pattern: '^[A-Z]{3}$', description: 'three letters, such as EUR' })),
  machineHours: Type.Optional(Type.Number({ minimum: 0, maximum: 1e9 })),
  per: Type.Union([Type.Literal('day'), Type.Literal('month')]),
})
export type Budget = Static<typeof Budget>

const definitionFields = {
  description: Type.Optional(Type.String({ maxLength: 2000 })),
  services: Type.Array(ClusterService, { minItems: 1, maxItems: 64 }),
  clouds: Type.Array(ClusterCloud, { minItems: 1, maxItems: 64 }),
  /** When the machines of a deployed cluster end by themselves. */
  endsAt: Type.Optional(Timestamp),
  budget: Type.Optional(Budget),
}

/**
 * Services and clouds of a cluster. `PUT /clusters/{id}/definition` (If-Match required) publishes it as a further version.
 * What the schema cannot say is checked by `findClusterProblems`.
 */
export const ClusterDefinition = Type.Object(definitionFields)
export type ClusterDefinition = Static<typeof ClusterDefinition>

/** `POST /clusters` (Idempotency-Key required). Names are unique for one owner, else 409 `cluster-name-taken`. */
export const NewCluster = Type.Object({ name: ClusterLabel, ...definitionFields })
export type NewCluster = Static<typeof NewCluster>

/** A cluster; its ETag is the strong validator of its definition. */
export const Cluster = Type.Object({
  id: ClusterId,
  name: ClusterLabel,
  /** Of the definition; counts from 1. */
  version: Type.Integer({ minimum: 1 }),
  definition: ClusterDefinition,
  /** Key that signs the definition, which members trust. */
  coordinator: PeerId,
  createdAt: Timestamp,
  updatedAt: Timestamp,
  ...SHARED_FIELDS,
  /** The account reaches it through the market alone, and sees only what is published there. */
  isPublished: Type.Optional(Type.Literal(true)),
  /** Of a definition in the market. */
  deprecation: Type.Optional(Deprecation),
})
export type Cluster = Static<typeof Cluster>

/** `GET /clusters/{id}/versions`: when a version of the definition was published. It never changes. */
export const ClusterVersionInfo = Type.Object({ version: Type.Integer({ minimum: 1 }), createdAt: Timestamp })
export type ClusterVersionInfo = Static<typeof ClusterVersionInfo>

/** `GET /clusters/{id}/versions/{version}` */
export const ClusterVersion = Type.Object({ ...ClusterVersionInfo.properties, definition: ClusterDefinition })
export type ClusterVersion = Static<typeof ClusterVersion>

/** `POST /clusters/{id}/machines`: who may join, and where it will stand. */
export const NewClusterMachine = Type.Object({
  service: ClusterLabel,
  cloud: ClusterLabel,
  /** A place that is taken is filled anew: who holds it is fenced off. Without it, the lowest free place. */
  slot: Type.Optional(SlotNumber),
})
export type NewClusterMachine = Static<typeof NewClusterMachine>

/** The place of one machine of a cluster. */
export const ClusterSlot = Type.Object({
  service: ClusterLabel,
  cloud: ClusterLabel,
  slot: SlotNumber,
  /** Counts up each time the place is filled anew. */
  generation: SlotNumber,
})
export type ClusterSlot = Static<typeof ClusterSlot>

/** A machine that may join once, until `expiresAt`. The only time that its token is shown: repeating authorizes anew. */
export const AuthorizedMachine = Type.Object({
  ...ClusterSlot.properties,
  expiresAt: Timestamp,
  issuer: PeerId,
  /** Multiaddrs of the issuer, as they stand in the section. */
  addresses: Type.Array(Type.String()),
  /** The `[muster]` section with the token, ready to be put into user-data or a context. */
  section: Type.String(),
})
export type AuthorizedMachine = Static<typeof AuthorizedMachine>
