import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { type Pin, parsePin } from '@muster/protocol/pairing/pin.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { parseSshUrl } from '@muster/runtime/workstation/ssh-address.ts'
import type { CliDeps } from '../deps.ts'
import { AS_ROOT, runInTerminal } from '../ssh/ssh-host.ts'
import { installCommand } from './own-cloud.ts'

/** By itself, curl waits for over two minutes if its packets are dropped. */
const CURL_WITH_TIMEOUT = 'curl() { command curl --connect-timeout 20 "$@"; }'

/** The script that installs the agent on a machine, and prints a new PIN. @param asRoot - a prefix such as `AS_ROOT` */
export async function newPinScript(deps: CliDeps, api: Pick<ApiClient, 'meta'>, asRoot = ''): Promise<string> {
  return `${CURL_WITH_TIMEOUT}; ${await installCommand(deps, api, `${asRoot} sh -s new-pin`.trimStart())}`
}

/**
 * Runs the installer on a machine, and reads its PIN. A machine that is paired here already shows one that only its owner
 * can use.
 *
 * @param target - `ssh://[user@]host[:port]`
 * @throws {CliError} usage, not-ready
 */
export async function readPinOverSsh(
  deps: CliDeps,
  api: Pick<ApiClient, 'baseUrl' | 'meta'>,
  target: string,
): Promise<Pin> {
  const machine = parseSshUrl(target)
  const pin = lastPin(await runInTerminal(deps, machine, await newPinScript(deps, api, AS_ROOT)))
  if (pin !== undefined) return parsePin(pin)
  // The shell succeeds if curl gives it nothing to run.
  throw new CliError('not-ready', `${machine.host} could not download the installer`, {
    hint: `Check that it has curl, and can reach ${new URL(api.baseUrl).host}. If that is your own server, and it has an address that ${machine.host} can reach, run "muster up --set address=ADDRESS".`,
  })
}
