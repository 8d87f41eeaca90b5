import type { PinnedFile } from '@muster/contexts/bootstrap/program.ts'
import { originsOf } from '@muster/contexts/join/multiaddr.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { createTransport } from '@muster/runtime/http/transport.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import {
  type BootstrapServer,
  type BootstrapServerDeps,
  createBootstrapServer,
  DOCTOR_NAME,
} from '../../bootstrap/bootstrap-server.ts'
import { prepareVmAgents, sha256Of } from '../../bootstrap/vm-agent-files.ts'
import type { AgentSettings } from '../../config/agent-settings.ts'
import { type AgentKeys, requireAgentKeys } from '../../enrollment/agent-keys.ts'
import { requireEnrollment } from '../../enrollment/enrollment.ts'
import { openHost } from '../../mesh/open-host.ts'
import { advertisedAddresses } from './addresses.ts'
import { type CheckResult, failedCheck } from './check.ts'

const DOWNLOAD_TIMEOUT_MS = 30_000

/** Options of `checkVmAgent`. */
export interface VmAgentCheckOptions {
  /** Whether to download from the running agent. Otherwise the check opens the port itself. */
  readonly isAgentRunning: boolean
  /** False if a test machine will check the port, which also works where a host cannot reach its own public address. */
  readonly checksPort: boolean
  readonly signal: AbortSignal
}

/** Checks that the VM agent is available, and downloads it from each address that machines are given. */
export async function checkVmAgent(
  settings: AgentSettings,
  { isAgentRunning, checksPort, signal }: VmAgentCheckOptions,
): Promise<readonly CheckResult[]> {
  if (settings.vmAgents === undefined) return []
  const results: CheckResult[] = []
  try {
    const files = await prepareVmAgents(settings.stateFolder, settings.vmAgents, signal)
    results.push({ name: 'vm-agent', isOk: true, message: files.current.map(formatFile).join('; ') })
    const [file] = files.current
    // A missing enrollment is reported by its own check.
    const keys = await requireEnrollment(settings.stateFolder)
      .then((enrollment) => requireAgentKeys(settings.stateFolder, enrollment))
      .catch(() => undefined)
    if (!checksPort || keys === undefined || file === undefined) return results
    const server = openDoctorServer(keys, { files: async () => files })
    await using stack = new AsyncDisposableStack()
    const host = isAgentRunning
      ? undefined
      : stack.adopt(await openHost(settings, keys, silentLog, server), (open) => open.stop())
    for (const origin of originsOf(host?.addresses() ?? advertisedAddresses(settings))) {
      results.push(await checkDownload(origin, server.pathOf(DOCTOR_NAME), file, signal))
    }
    return results
  } catch (error) {
    signal.throwIfAborted()
    return [...results, failedCheck(results.length === 0 ? 'vm-agent' : 'port', error)]
  }
}

/** Creates a server for `doctor` and its test machine. */
export function openDoctorServer(
  { seed }: Pick<AgentKeys, 'seed'>,
  deps: Pick<BootstrapServerDeps, 'files'> & Partial<Pick<BootstrapServerDeps, 'onError'>>,
): BootstrapServer {
  const defaults = { clock: systemClock, log: silentLog, userOf: () => DOCTOR_NAME, onError: () => undefined }
  return createBootstrapServer({ ...defaults, seed, ...deps })
}

async function checkDownload(
  origin: string,
  path: string,
  file: PinnedFile,
  signal: AbortSignal,
): Promise<CheckResult> {
  const problem = (message: string, hint: string) => ({ name: 'port', isOk: false, message, hint })
  const deadline = timeoutSignal(systemClock, DOWNLOAD_TIMEOUT_MS, signal)
  try {
    const url = `${origin}${path}/sha256/${file.sha256}`
    const response = await createTransport({ proxies: {} })(url, { signal: deadline.signal })
    if (response.statusCode === 200 && (await sha256Of(response)) === file.sha256)
      return { name: 'port', isOk: true, message: `${origin} serves the VM agent (checked from this host)` }
    response.destroy()
    return problem(
      `${origin} responds with ${response.statusCode === 200 ? 'another file' : `HTTP ${response.statusCode}`} instead of the VM agent`,
      'Check that "announce" and any port forwarding lead to this agent. After an upgrade or a change of "vm_agent", restart the agent.',
    )
  } catch (error) {
    signal.throwIfAborted()
    return problem(
      `cannot download the VM agent from ${origin}: ${deadline.signal.aborted ? 'timed out' : messageOf(error)}`,
      'Check "listen", "announce" and the firewall. If only this host cannot reach that address, use "doctor --machine".',
    )
  } finally {
    deadline.cancel()
  }
}

function formatFile({ arch, bytes, sha256 }: PinnedFile): string {
  return `${arch}: ${Math.round(bytes / 1e6)} MB, SHA-256 ${sha256}`
}
