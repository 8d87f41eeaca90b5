import { askForConsole, readConsole } from '@muster/clusters/operations/read-console.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { addVia, type Via } from '../agents/with-agent.ts'
import { withCluster } from '../agents/with-cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { openOwnerClient } from '../owner-client.ts'
import type { CliWorld } from '../world.ts'

/** `muster cluster console` */
export function addClusterConsole(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('console'))
    .description('show the last lines of the console of a machine, as its cloud gives them')
    .argument('<cluster>', 'name or id')
    .argument('<service-number>', 'such as worker-3; with @CLOUD where several clouds have one')
  command.action((wanted: string, machine: string, { via }: { readonly via?: Via }) =>
    host.run(command, (world) => show(world, wanted, machine, via)),
  )
}

async function show(world: CliWorld, wanted: string, machine: string, via: Via | undefined): Promise<ExitCode> {
  const { clock, signal } = world
  const { cluster, text } = await withCluster(world, wanted, via, {
    async agent({ client, party, view }) {
      const wish = { clusterId: view.id, machine, now: clock.now() }
      return { cluster: view.name, text: await askForConsole(party, view.deployment, client.console, wish) }
    },
    async coordinator(api, { id, name }) {
      const client = await openOwnerClient(world, api)
      return { cluster: name, text: await readConsole(client, { clusterId: id, machine, now: clock.now(), signal }) }
    },
  })
  world.terminal.print(text)
  world.terminal.printJson({ cluster, machine, console: text })
  return EXIT.done
}
