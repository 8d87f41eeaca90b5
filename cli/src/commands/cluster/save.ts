import { findUnsignedVersion, type SavedCluster, signVersion } from '@muster/clusters/deploy/hand-joined.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Cluster, NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { APPROVE_CLIENT_HINT, openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { requireClusterFile } from '../../clusters/definition-file.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

interface SaveOptions {
  readonly force?: boolean
}

const EXAMPLES = `
Examples:
  muster cluster save analysis.yaml

This launches nothing. Use it to share or publish a definition, or for machines that you join by hand, which follow the
new version at once. A running cluster changes only with "muster up".`

/** `muster cluster save` */
export function addClusterSave(parent: Command, host: CommandHost): void {
  const command = parent
    .command('save')
    .description('Store a definition at the coordinator, without launching machines')
    .argument('<file>', 'Cluster definition in YAML or JSON ("-" for standard input)')
    .option('--force', 'Sign it even if the signed definition that it replaces does not verify')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, options: SaveOptions) => host.run(command, (deps) => save(deps, file, options)))
}

async function save(deps: CliDeps, file: string, options: SaveOptions): Promise<ExitCode> {
  const { cluster: spec } = await requireClusterFile(deps, file)
  const api = await openServer(deps)
  const [present] = (await api.clusters.list({ name: spec.name, signal: deps.signal })).items
  const cluster = await publish(deps, api, present, spec)
  const { name, id, version } = cluster
  const { name: _name, ...definition } = spec
  // Sign the file's content, and not the coordinator's copy of it.
  await sign(deps, api, { id, name: spec.name, version, definition }, options)
  deps.terminal.print(`${present === undefined ? 'Created' : 'Updated'} ${name} (${id}), version ${version}.`)
  deps.terminal.printJson({ cluster, isNew: present === undefined })
  return EXIT.done
}

async function sign(deps: CliDeps, api: ApiClient, saved: SavedCluster, { force }: SaveOptions): Promise<void> {
  const client = await openOwnerClient(deps, api)
  const unsigned = await findUnsignedVersion(client, saved, { force, signal: deps.signal })
  if (unsigned === undefined) return
  if (!client.isLinked()) {
    deps.terminal.warn(`Machines will not follow this version, because this CLI is not linked. ${APPROVE_CLIENT_HINT}`)
    return
  }
  await signVersion(client, unsigned, { now: deps.clock.now(), signal: deps.signal })
  const { problem, active } = unsigned.current
  if (problem === undefined) return
  // Admissions are carried over only from a copy that verifies.
  const which = active === undefined ? 'joined by hand' : "authorized after the coordinator's outdated copy was signed"
  deps.terminal.warn(
    `Machines that were ${which} are no longer admitted. Give each a new [muster] section: muster cluster join ${saved.name} --service SERVICE --cloud CLOUD --slot SLOT`,
  )
}

async function publish(
  deps: CliDeps,
  api: ApiClient,
  present: Cluster | undefined,
  spec: NewCluster,
): Promise<Cluster> {
  const call = { signal: deps.signal }
  if (present === undefined) return (await api.clusters.create(spec, call)).value
  const { name: _name, ...definition } = spec
  const { etag } = await api.clusters.get(present.id, call)
  return (await api.clusters.define(present.id, definition, etag, call)).value
}
