import { download } from '@muster/clouds/hypervisors/images/download.ts'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ReleaseKey } from '@muster/protocol/release/release-keys.ts'
import { DEFAULT_CHANNEL, filePath, releaseFileFor } from '@muster/protocol/wire/releases/release-manifest.ts'
import type { VmDeps } from '../deps.ts'
import { hostOf } from './host.ts'

/** The agent's executable on this computer. */
export interface AgentProgram {
  readonly path: string
  /** The keys that may sign its updates. */
  readonly releaseKeys: readonly ReleaseKey[]
}

const NAME = 'muster-agent'

/**
 * Finds the agent for a VM. One that will be paired prefers its coordinator's release, from which it gets updates. Any
 * other prefers the agent that came with the CLI, which needs no network.
 *
 * @throws {OperationError} not-found; {VmError}
 */
export async function findAgentProgram(deps: VmDeps, server: string | undefined): Promise<AgentProgram> {
  const preferred = server === undefined ? undefined : await downloadRelease(deps, server)
  if (preferred !== undefined) return preferred
  try {
    const path = await deps.findProgram(NAME, hostOf(deps).architecture)
    return { path, releaseKeys: [] }
  } catch (error) {
    if (!(error instanceof CodedError) || server !== undefined) throw error
    const known = await deps.findDefaultServer()
    const released = known === undefined ? undefined : await downloadRelease(deps, known)
    if (released === undefined) throw error
    return released
  }
}

async function downloadRelease(deps: VmDeps, server: string): Promise<AgentProgram | undefined> {
  // A coordinator with a pinned URL was set up by `muster up`, from the programs that came with a CLI.
  if (splitPinnedUrl(server) !== undefined) return undefined
  const { signal } = deps
  const host = hostOf(deps)
  const { items } = await deps.connect(server).releases.list({ signal })
  const release = items.find(({ channel }) => channel === DEFAULT_CHANNEL)
  const file = release && releaseFileFor(release, NAME, { os: 'linux', arch: host.architecture })
  if (release === undefined || file === undefined) return undefined
  const url = `${server}/dist/${filePath(file.sha256)}`
  const checksum = { algorithm: 'sha256', hex: file.sha256 } as const
  const path = await download(
    host,
    { url, name: NAME, checksum },
    { report: (message) => deps.emit({ type: 'note', message }), signal },
  )
  return { path, releaseKeys: release.releaseKeys }
}
