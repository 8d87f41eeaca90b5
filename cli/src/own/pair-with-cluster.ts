import { type MachineToLend, previewLending } from '@muster/clusters/deploy/lend-machine.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { isSshUrl, parseSshUrl } from '@muster/runtime/workstation/ssh-address.ts'
import { connectToMachine, openLinkedClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import { findCluster } from '../clusters/find-cluster.ts'
import type { CliDeps } from '../deps.ts'
import { findMachine, listMachines } from '../machines/find-machine.ts'
import { pairMachine, readPin } from '../machines/pair-machine.ts'
import { confirmLending, formatGatewayChanges, lendMachine } from './lend.ts'
import { installCommand, type OwnCloudPlan, planOwnCloud } from './own-cloud.ts'
import { readPinOverSsh } from './pair-over-ssh.ts'

const WARNING =
  'Only continue if the PIN comes from your own machine, or from a colleague whom you trust with your cluster.'

/**
 * `muster pair --cluster`
 *
 * @param target - a PIN, `ssh://HOST` or a paired machine. Without it, the cluster is only made ready for machines
 */
export async function pairWithCluster(
  deps: CliDeps,
  target: string | undefined,
  { cluster: reference, yes = false }: { readonly cluster: string; readonly yes?: boolean | undefined },
): Promise<ExitCode> {
  const { terminal, signal } = deps
  const api = await openServer(deps)
  const cluster = await findCluster(deps, api, reference)
  const client = await openLinkedClient(deps, api)
  const setup = await planOwnCloud(deps, api, cluster)
  if (target !== undefined) return await setUpAndLend(deps, client, setup, { target, cluster, yes })
  if (setup.lines.length > 0) {
    terminal.note(formatGatewayChanges(cluster.name, setup.lines))
    if (!yes && !(await terminal.confirm('Make these changes?', signal)))
      throw new CliError('declined', 'Nothing was changed')
    await setup.apply()
  }
  const command = await installCommand(deps, api)
  terminal.note('Run this on the machine. It installs the agent, and shows a PIN:\n')
  terminal.print(command)
  terminal.note(`\nThen run here: muster pair PIN --cluster ${cluster.name}`)
  terminal.note(
    `If you can log in to the machine, one command does both: muster pair ssh://HOST --cluster ${cluster.name}`,
  )
  terminal.printJson({ cluster: cluster.name, installCommand: command })
  return EXIT.done
}

/**
 * Lends a machine with one plan and one confirmation, which also cover what the gateways need first.
 *
 * @throws as `lendMachine`
 */
export async function setUpAndLend(
  deps: CliDeps,
  client: OwnerClient,
  setup: OwnCloudPlan,
  { target, cluster, yes }: { readonly target: string; readonly cluster: Cluster; readonly yes: boolean },
): Promise<ExitCode> {
  const open = () => openMachine(deps, client, target, cluster)
  if (setup.lines.length === 0) return await lendMachine(deps, client, { cluster, machine: await open(), yes })
  // A machine with a PIN or a name reaches the coordinator already. Any other needs the gateway to install its agent.
  const paired = isSshUrl(target) ? undefined : await open()
  const options = { signal: deps.signal, now: deps.clock.now() }
  const confirmed = await previewLending(client, cluster, paired ?? { name: parseSshUrl(target).host }, options)
  const ifDeclined =
    paired === undefined ? 'Nothing was changed' : `${paired.name} is paired, and nothing else was changed`
  await confirmLending(deps, confirmed, { yes, ifDeclined, onGateways: setup.lines })
  await setup.apply()
  return await lendMachine(deps, client, { cluster, machine: paired ?? (await open()), yes, confirmed })
}

/** Pairs a machine, unless it is paired already. */
async function openMachine(
  deps: CliDeps,
  client: OwnerClient,
  target: string,
  cluster: Cluster,
): Promise<MachineToLend> {
  const { api } = client
  // A name can look like a PIN, and a PIN is never a name.
  if ((await listMachines(deps, api)).some(({ id, name }) => target === id || target === name)) {
    const machine = await findMachine(deps, api, target)
    return { owned: connectToMachine(deps, client, machine), name: machine.name }
  }
  const pin = isSshUrl(target) ? await readPinOverSsh(deps, api, target) : await readPin(deps, target)
  try {
    // The plan's prompt is the confirmation: pairing alone sends the machine nothing.
    return await pairMachine(deps, client, pin, { warning: WARNING, needsConfirmation: false })
  } catch (error) {
    if (!(error instanceof ApiError && error.code === 'pin-unknown')) throw error
    throw new CliError('not-found', error.message, {
      cause: error,
      hint: `Check the PIN. If the machine is paired already, use its name from "muster machine list": muster pair NAME --cluster ${cluster.name}`,
    })
  }
}
