import { RIGHTS } from '@muster/protocol/wire/accounts/sharing.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { Argument, type Command, Option } from 'commander'
import { type CloudShareOptions, shareOrListCloud, unshareOrLeaveCloud } from '../clouds/share-cloud.ts'
import { ADMINISTER } from '../clusters/administrators.ts'
import { findCluster } from '../clusters/find-cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { findContext, parseContextName } from '../contexts/stored-context.ts'
import { type ShareableKind, shareResource, unshareResource } from '../sharing/share-resource.ts'

type Kind = 'context' | 'cluster' | 'cloud'

interface ShareOptions extends CloudShareOptions {
  readonly right: string
  readonly yes?: boolean
}

const RIGHTS_BY_KIND: Readonly<Record<Kind, readonly string[]>> = {
  context: RIGHTS,
  cluster: [...RIGHTS, 'administer'],
  cloud: ['use'],
}

const RESOURCES: Readonly<Record<Exclude<Kind, 'cloud'>, ShareableKind>> = {
  context: {
    noun: 'context',
    sharesOf: (api) => api.contexts.shares,
    find: (deps, api, name) => findContext(deps, api, parseContextName(name)),
  },
  cluster: { noun: 'cluster', signedRight: ADMINISTER, sharesOf: (api) => api.clusters.shares, find: findCluster },
}

const EXAMPLES = `
Examples:
  muster share context atlas                                   # List who has access
  muster share context atlas alice/pool                        # Let a group apply and deploy it
  muster share cluster lab bob --right edit                       # Let bob save new versions of the definition
  muster share cluster lab bob --right administer                 # Let bob run the cluster with you, using his own keys
  muster share cloud cern bob --machines 10 --money "200 EUR"  # Let bob launch machines, within limits
  muster share cloud cern bob --machines none                  # Remove one limit and keep the others

A sealed context stays sealed. Only a cluster's co-administrators see its machines and costs; others get the definition.
A group's members share its limits in a cloud. Limits in the cloud agent's config file also apply.`

const kindArgument = new Argument('<kind>', 'Kind of item').choices(Object.keys(RIGHTS_BY_KIND))

/** `muster share` */
export function addShare(parent: Command, host: CommandHost): void {
  const share = parent
    .command('share')
    .addArgument(kindArgument)
    .argument('<name>', 'Name of the item')
    .argument('[person]', 'Username, group (OWNER/NAME) or identity provider group (PROVIDER:NAME)')
    .addOption(new Option('--right <right>', 'Permission level').choices(RIGHTS_BY_KIND.cluster).default('use'))
    .option('-y, --yes', 'Skip the confirmation prompt of --right administer')
    .optionsGroup('Options for clouds:')
    .option('--machines <number>', 'Maximum number of machines')
    .option('--cpus <count>', 'Maximum total number of CPUs')
    .option('--memory <size>', 'Maximum total memory, such as 64G')
    .option('--storage <gib>', 'Maximum total size of volumes, in GiB')
    .option('--money <amount>', 'Maximum monthly cost, such as "200 EUR"')
    .option('--renew', 'Re-sign the access list if it is no longer valid')
    .addHelpText('after', EXAMPLES)
  share.action(
    (kind: Kind, name: string, person: string | undefined, { right, yes = false, ...options }: ShareOptions) =>
      host.run(share, (deps) => {
        if (!RIGHTS_BY_KIND[kind].includes(right)) {
          throw new CliError('usage', `--right ${right} does not apply to a ${kind}`, {
            hint: `Choose from: ${RIGHTS_BY_KIND[kind].join(', ')}.`,
          })
        }
        if (kind === 'cloud') return shareOrListCloud(deps, name, person, options)
        refuseCloudOptions(options)
        return shareResource(deps, RESOURCES[kind], name, person, { to: right, yes })
      }),
  )
}

/** `muster unshare` */
export function addUnshare(parent: Command, host: CommandHost): void {
  const unshare = parent
    .command('unshare')
    .addArgument(kindArgument)
    .argument('<name>', 'Name of the item; OWNER/NAME if it is shared with you')
    .argument('[person]', 'User or group; omit to remove your own access')
    .option('--renew', "If a cloud's access list is no longer valid, re-sign it for the remaining users")
    .addHelpText(
      'after',
      "\nRevoking access to a cloud also deletes that user's workers there, and stops their other machines.",
    )
  unshare.action((kind: Kind, name: string, person: string | undefined, options: CloudShareOptions) =>
    host.run(unshare, (deps) => {
      if (kind === 'cloud') return unshareOrLeaveCloud(deps, name, person, options)
      refuseCloudOptions(options)
      return unshareResource(deps, RESOURCES[kind], name, person)
    }),
  )
}

/** A limit must never be ignored silently. @throws {CliError} usage */
function refuseCloudOptions(options: CloudShareOptions): void {
  const [flag] = Object.keys(options)
  if (flag !== undefined) throw new CliError('usage', `--${flag} applies only to clouds`, { hint: 'Omit it.' })
}
