import type { PinnedFile } from '@muster/contexts/bootstrap/program.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { Upkeep, type VmAgentRelease } from '@muster/protocol/wire/clusters/upkeep.ts'
import { ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import { isUpgrade } from '@muster/protocol/wire/releases/version.ts'
import { Type } from 'typebox'
import { VERSION } from '../config/agent-version.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'

/** Which VM agent each machine runs, and which one has last worked in each cluster. Both outlast a restart. */
export interface MachineVersions {
  of(record: string): Upkeep | undefined
  /** Stores a machine's report. @returns whether it has changed */
  update(record: string, report: Upkeep): boolean
  /** The signed release, if the machine has yet to upgrade to it. */
  upgradeOf(record: Pick<InstanceRecord, 'name' | 'cluster'>): VmAgentRelease | undefined
  /** Whether the machine is in a trial, or has yet to report how its upgrade has ended. */
  isUpgrading(record: Pick<InstanceRecord, 'name' | 'cluster'>): boolean
  prove(cluster: string, files: readonly PinnedFile[]): void
  /**
   * The files for a cluster's new machines; empty for the current ones. A new machine has nothing to roll back to, so it
   * gets a new version only once that has passed a trial on another.
   */
  provenFor(cluster: string): readonly PinnedFile[]
  allProven(): readonly PinnedFile[]
  /** Forgets the machines and clusters that are gone. */
  prune(records: { has(name: string): boolean }): void
}

const REPORTS = defineEntries('upkeep', Upkeep, { isCache: true })
const PROVEN = defineEntries('proven agent', Type.Array(Type.Pick(ReleaseFile, ['arch', 'sha256', 'bytes'])))

/** @param isUpgradedByUp - whether the command that upgrades this agent also signs the cluster's upgrade */
export function openMachineVersions(
  journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>,
  deploymentOf: (cluster: string) => Pick<Deployment, 'vmAgent'> | undefined,
  isUpgradedByUp: (cluster: string) => boolean,
): MachineVersions {
  const reports = REPORTS.all(journal)
  const upgradeOf: MachineVersions['upgradeOf'] = ({ name, cluster }) => {
    const [running, signed] = [reports.get(name)?.version, deploymentOf(cluster)?.vmAgent]
    return running !== undefined && signed !== undefined && isUpgrade(running, signed.version) ? signed : undefined
  }
  return {
    of: (record) => reports.get(record),
    update(record, report) {
      if (isSameJson(reports.get(record), report)) return false
      REPORTS.set(journal, record, report)
      reports.set(record, report)
      return true
    },
    upgradeOf,
    isUpgrading(record) {
      const [report, signed] = [reports.get(record.name), upgradeOf(record)]
      return report?.isOnTrial === true || (signed !== undefined && signed.requestedAt !== report?.upgrade?.requestedAt)
    },
    prove(cluster, files) {
      if (!isSameJson(PROVEN.get(journal, cluster), files)) PROVEN.set(journal, cluster, files)
    },
    provenFor(cluster) {
      // Otherwise no trial may ever come, and new machines would stay on the old version.
      const expectsTrial = isUpgradedByUp(cluster) || deploymentOf(cluster)?.vmAgent?.version === VERSION
      return expectsTrial ? (PROVEN.get(journal, cluster) ?? []) : []
    },
    allProven: () => [...PROVEN.all(journal).values()].flat(),
    prune(records) {
      for (const name of reports.keys().filter((one) => !records.has(one))) {
        REPORTS.delete(journal, name)
        reports.delete(name)
      }
      for (const cluster of PROVEN.ids(journal))
        if (deploymentOf(cluster) === undefined) PROVEN.delete(journal, cluster)
    },
  }
}
