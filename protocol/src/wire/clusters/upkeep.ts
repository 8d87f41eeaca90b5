import { type Static, Type } from 'typebox'
import { MAX_MESSAGE_LENGTH, MAX_REASON_LENGTH, Timestamp } from '../common.ts'
import { ReleaseFile } from '../releases/release-manifest.ts'
import { VERSION_PATTERN } from '../releases/version.ts'
import { MachineLoad } from './machine-details.ts'
import { NextStep } from './status.ts'

/** Maximum length of a list of warnings. */
export const MAX_WARNINGS = 8

const Version = Type.String({ pattern: VERSION_PATTERN })
const Reason = Type.String({ maxLength: MAX_REASON_LENGTH })

/** The VM agent that a cluster's machines upgrade to. It is part of the signed definition. */
export const VmAgentRelease = Type.Object({
  version: Version,
  /** Identifies the attempt. A machine retries a version that it has rolled back only when this changes. */
  requestedAt: Timestamp,
  /** One for each architecture. */
  files: Type.Array(ReleaseFile, { maxItems: 2 }),
})
export type VmAgentRelease = Static<typeof VmAgentRelease>

const HOST_WARNING_TYPES = [
  'reboot-pending',
  'updates-failing',
  'disk-low',
  'credential-expiring',
  'quotas-unenforced',
  'crontabs-inactive',
] as const

/** What an agent has noticed on its own host. `message` is a clause whose subject is that host. */
export const HostWarning = Type.Object({ type: Type.Enum(HOST_WARNING_TYPES), message: Reason })
export type HostWarning = Static<typeof HostWarning>

/** The version of a VM agent or a cloud agent, and the warnings about its host. */
export const Upkeep = Type.Object({
  version: Version,
  /** Set while the version may still be rolled back. */
  isOnTrial: Type.Optional(Type.Boolean()),
  /** Set by a worker that is to be drained, so that it can reboot for security updates. */
  isRebootDue: Type.Optional(Type.Boolean()),
  /** Why the signed version is not running. `skipped`: it is not available there, or updates are turned off. */
  upgrade: Type.Optional(
    Type.Object({ requestedAt: Timestamp, state: Type.Enum(['retrying', 'skipped', 'failed']), reason: Reason }),
  ),
  warnings: Type.Array(HostWarning, { maxItems: MAX_WARNINGS }),
})
export type Upkeep = Static<typeof Upkeep>

/** What a machine sends its cloud agent once a minute. */
export const UpkeepRequest = Type.Object({ ...Upkeep.properties, load: Type.Optional(MachineLoad) })
export type UpkeepRequest = Static<typeof UpkeepRequest>

/** A cloud agent's response to an `UpkeepRequest`, over `/muster/upkeep/1`. */
export const UpkeepResponse = Type.Object({
  /** The signed release as the cloud agent knows it, and where to get each executable that it has. */
  downloads: Type.Optional(
    Type.Object({
      requestedAt: Timestamp,
      files: Type.Array(
        Type.Object({
          sha256: ReleaseFile.properties.sha256,
          url: Type.String({ pattern: '^http://', maxLength: 500 }),
        }),
        { maxItems: 64 },
      ),
    }),
  ),
  /** Whether jobs are running anywhere in the cluster. Absent without a current report of its queue. */
  hasRunningJobs: Type.Optional(Type.Boolean()),
  /** Lines to show at login. */
  notices: Type.Array(Type.String({ maxLength: MAX_MESSAGE_LENGTH }), { maxItems: MAX_WARNINGS }),
})
export type UpkeepResponse = Static<typeof UpkeepResponse>

/** Something that will need a cluster's owner. It does not affect the cluster's state. */
export const ClusterWarning = Type.Object({
  type: Type.Enum([...HOST_WARNING_TYPES, 'outdated', 'volume-low', 'end-near']),
  message: Type.String(),
  nextStep: NextStep,
})
export type ClusterWarning = Static<typeof ClusterWarning>
