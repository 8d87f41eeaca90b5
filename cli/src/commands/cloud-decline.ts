import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import { findCloud } from '../cloud.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

/** `muster cloud decline` */
export function addCloudDecline(parent: Command, host: CommandHost): void {
  const command = parent
    .command('decline')
    .description('say no to somebody who offers you a cloud to take over')
    .argument('<cloud>', 'OWNER/NAME')
    .addHelpText('after', '\nIf you may use it, you still do. To give that back, too: muster cloud unshare OWNER/NAME')
  command.action((name: string) => host.run(command, (world) => decline(world, name)))
}

async function decline(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const cloud = await findCloud(world, api, wanted)
  const name = referenceOf(cloud)
  if (cloud.offer === undefined) {
    throw new CliError('not-found', `Nobody offers you ${name} to take over`, {
      hint: 'See what is offered to you: muster cloud list',
    })
  }
  await api.clouds.declineOffer(cloud.id, { signal: world.signal })
  world.terminal.print(`${name} stays with ${cloud.owner}, who sees that you have declined.`)
  world.terminal.printJson({ cloudId: cloud.id, declined: 'own' })
  return EXIT.done
}

/** Gives a cloud back that somebody else shares. @throws {ApiError} cloud-in-use - it names the clusters that have to go first */
export async function giveCloudBack(world: CliWorld, api: ApiClient, cloud: Cloud): Promise<ExitCode> {
  const call = { signal: world.signal }
  const { account } = await api.accounts.session(call)
  await api.clouds.giveBack(cloud.id, call)
  world.terminal.print(`${referenceOf(cloud)} is no longer shared with ${account.login}. ${cloud.owner} sees that.`)
  world.terminal.printJson({ cloudId: cloud.id, with: account.login })
  return EXIT.done
}
