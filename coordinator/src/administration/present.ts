import type { Group } from '@muster/protocol/wire/accounts/groups.ts'
import type {
  AdministeredAccount,
  AdministeredCloud,
  AdministeredMachine,
  AdministeredProvider,
} from '@muster/protocol/wire/coordinator/administration.ts'
import { MACHINE_SILENT_AFTER_MS } from '@muster/protocol/wire/machines/machines.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { presentCloud } from '../clouds/present.ts'
import type { Parts } from '../parts.ts'
import { examineProvider } from '../providers/examine.ts'
import type { AdminGroup, AdminMachine, CountedAccount } from '../store/accounts/administration.ts'
import type { OwnedCloud } from '../store/clouds/clouds.ts'
import { wireTime } from '../wire-time.ts'

/** Converts accounts to the operators' view. */
export function presentAccounts(
  { store: { read }, providers }: Parts,
  accounts: readonly CountedAccount[],
): Promise<AdministeredAccount[]> {
  return Promise.all(
    accounts.map(async ({ createdAt, lastSeenAt, suspendedAt, operator, issuers, ...account }) => ({
      ...account,
      createdAt: wireTime(createdAt),
      ...(lastSeenAt === null ? {} : { lastSeenAt: wireTime(lastSeenAt) }),
      ...(suspendedAt === null ? {} : { suspendedAt: wireTime(suspendedAt) }),
      ...(operator === null ? {} : { operator }),
      signsInBy: issuers.map(
        (issuer) => providers.find(({ config }) => config.issuer === issuer)?.config.name ?? issuer,
      ),
      usedBytes: await read.storedBytes.kept(account.id),
    })),
  )
}

/** Converts a machine to the operators' view, which omits its name and context. */
export function presentAdminMachine(machine: AdminMachine, now: number): AdministeredMachine {
  const { id, owner, pairedAt, lastSeenAt, status } = machine
  return {
    id,
    owner,
    pairedAt: wireTime(pairedAt),
    lastSeenAt: wireTime(lastSeenAt),
    isOnline: now - lastSeenAt < MACHINE_SILENT_AFTER_MS,
    state: status.state,
    agentVersion: status.agentVersion,
    ...(status.lastApply === undefined ? {} : { lastApply: status.lastApply }),
  }
}

/** Converts a cloud to the operators' view, which omits its name and the provider's messages. */
export function presentAdminCloud(cloud: OwnedCloud, now: number): AdministeredCloud {
  const { id, isEnrolled, isOnline, isEnabled, seenAt, report } = presentCloud(cloud, now)
  const agentVersion = report?.program.split(' ').at(-1)
  const known = { id, owner: cloud.owner, ...withoutUndefined({ seenAt, driver: report?.driver, agentVersion }) }
  if (!isEnrolled) return { ...known, state: 'unenrolled' }
  if (!isOnline || report === undefined) return { ...known, state: 'offline' }
  const current = { ...known, machines: report.machines, problems: report.problems.map(({ code }) => code) }
  if (current.problems.length > 0) return { ...current, state: 'degraded' }
  return { ...current, state: isEnabled ? 'online' : 'disabled' }
}

export function presentAdminGroup(group: AdminGroup): Group {
  return { ...group, createdAt: wireTime(group.createdAt) }
}

/** Lists the identity providers, with a live check of each. */
export function presentProviders(parts: Parts): Promise<AdministeredProvider[]> {
  const { store, clock, providers } = parts
  return Promise.all(
    providers.map(async ({ config }) => {
      const findings = await examineProvider(config, parts.publicUrl(), store, clock)
      const problems = findings.filter(({ severity }) => severity !== 'ok')
      return {
        name: config.name,
        title: config.title,
        issuer: config.issuer,
        people: await store.read.identities.countOf(config.issuer),
        problems: problems.map(({ detail, fix }) => ({ detail, ...(fix === undefined ? {} : { fix }) })),
      }
    }),
  )
}
