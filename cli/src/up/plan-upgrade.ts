import type { DeploymentDraft } from '@muster/clusters/deploy/deploy-cluster.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'
import type { ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import { compareVersions, isUpgrade } from '@muster/protocol/wire/releases/version.ts'
import { executableSize } from '@muster/runtime/files/executable-delta.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { readVmAgent } from '../platform/linux-programs.ts'
import { version } from '../version.ts'
import { architectureOf } from './survey.ts'

/**
 * Plans the upgrade of a running cluster's VM agents to this CLI's version. The hashes come from this computer's own
 * files, never from the coordinator or a cloud agent. Undefined leaves the signed release as it is.
 *
 * @param warn - receives what prevents an upgrade
 */
export async function planUpgrade(
  deps: CliDeps,
  { current, deployment, local, machines }: DeploymentDraft,
  warn: (text: string) => void,
): Promise<DeploymentDraft['upgrade']> {
  const signed = current?.active?.signed.vmAgent
  if (deployment?.state !== 'running' || (signed !== undefined && compareVersions(signed.version, version) > 0))
    return undefined
  const isOwn = ({ name }: DeployedCloud) => local?.surveys.some(({ cloud }) => cloud === name) === true
  const clouds = deployment.clouds.filter((cloud) => {
    const served = cloud.upkeep?.version ?? version
    if (isOwn(cloud)) return compareVersions(served, version) <= 0
    if (compareVersions(served, version) < 0)
      warn(
        printable(
          `the agent of ${cloud.name} runs Muster ${served}, so its machines stay on that version until the cloud's owner upgrades it.`,
        ),
      )
    return served === version
  })
  const versions = clouds.flatMap((cloud) => cloud.machines.map(({ upkeep }) => upkeep?.version))
  const from = [...new Set(versions.filter((one) => one !== undefined))].filter((one) => isUpgrade(one, version))
  // A machine that is booting, or that a restored gateway has not heard from, may be older, unless another is current.
  const mayBeOlder = clouds.some(isOwn) && signed?.version !== version && versions.every((one) => one === undefined)
  if (from.length === 0 && !mayBeOlder) return undefined
  const architectures = new Set(
    [...deployment.machines, ...machines].map((one) => architectureOf(one.resolvedImage ?? {})),
  )
  const files: ReleaseFile[] = []
  try {
    for (const arch of architectures) {
      const delta = await readVmAgent(deps, arch)
      files.push({ name: 'muster-agent', os: 'linux', arch, sha256: delta.sha256, bytes: executableSize(delta) })
    }
  } catch (error) {
    if (!(error instanceof CliError)) throw error
    warn(`the machines' agents are not upgraded, because ${error.message}. ${error.hint}`)
    return undefined
  }
  return { release: { version, requestedAt: isoTime(deps.clock.now()), files }, from }
}
