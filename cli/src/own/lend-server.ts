import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openLinkedClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import { findCluster } from '../clusters/find-cluster.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState, updateSavedCluster } from '../files/up-state.ts'
import { pairMachine } from '../machines/pair-machine.ts'
import { logInToServer } from '../ssh/open-server.ts'
import { lendMachine } from './lend.ts'
import { newPinScript } from './pair-over-ssh.ts'

/**
 * Makes a server a node of its cluster, as `muster pair ssh://` would. The plan of `muster up` has covered that.
 *
 * @throws {CliError} not-ready; as `lendMachine`
 */
export async function lendServer(deps: CliDeps, url: string, name: string): Promise<void> {
  const api = await openServer(deps)
  const client = await openLinkedClient(deps, api)
  const output = await (await logInToServer(deps, url)).shell.run(await newPinScript(deps, api))
  const pin = lastPin(output)
  if (pin === undefined) {
    throw new CliError(
      'not-ready',
      `The server could not download its agent: ${printable(output.trim().slice(-300))}`,
      {
        hint: `Check that it has curl, and can reach ${new URL(api.baseUrl).host}. Then run "muster up" again.`,
      },
    )
  }
  const machine = await pairMachine(deps, client, parsePin(pin), { warning: '', needsConfirmation: false })
  await lendMachine(deps, client, { cluster: await findCluster(deps, api, name), machine, yes: true })
  const saved = entryOf((await loadUpState(deps)).clusters, name)
  if (saved !== undefined) await updateSavedCluster(deps, name, () => ({ ...saved, hasServerWorker: true }))
}
