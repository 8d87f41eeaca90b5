import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { SharesApi } from '@muster/protocol/api/shares-api.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { type Right, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { printShares, RIGHT_LABELS, type Shareable, type SignedShare } from './permissions.ts'

/** A resource type that can be shared. */
export interface ShareableKind {
  readonly noun: 'context' | 'cluster' | 'machine'
  /** Permissions that can be granted. */
  readonly rights: readonly Right[]
  /** A further permission that is granted with a signature instead of a share. */
  readonly signedRight?: SignedRight
  /** Default permission. */
  readonly defaultRight: Right
  /** Text appended to the help. */
  readonly examples: string
  sharesOf(api: ApiClient): SharesApi
  find(deps: CliDeps, api: ApiClient, name: string): Promise<Shareable>
  /** Runs after a share is added or removed, and prints its own output. @returns extra fields for `--json` */
  afterChange?(deps: CliDeps, api: ApiClient, change: ShareChange): Promise<object>
  /** Runs after the shares are listed, to print any actions required of the owner. */
  afterList?(deps: CliDeps, api: ApiClient, resource: Shareable): Promise<void>
}

/** A permission that the owner grants by signing a user's keys. Each method prints its own output. */
export interface SignedRight {
  /** Value of `--to`. */
  readonly name: string
  /** @param isConfirmed - skips the prompt @returns extra fields for `--json` */
  grant(deps: CliDeps, api: ApiClient, resource: Shareable, person: string, isConfirmed: boolean): Promise<object>
  /** @returns false if the person did not have it */
  revoke(deps: CliDeps, api: ApiClient, resource: Shareable, person: string): Promise<boolean>
  list(deps: CliDeps, api: ApiClient, resource: Shareable): Promise<readonly SignedShare[]>
}

interface ShareFlags {
  readonly to: string
  readonly yes?: boolean
}

/** A share after a change. */
export interface ShareChange {
  readonly thing: Shareable
  readonly with: string
  /** Undefined if the share was removed. */
  readonly right: Right | undefined
}

/** Adds the `share` and `unshare` subcommands for a resource type. */
export function addShareCommands(parent: Command, host: CommandHost, noun: ShareableKind): void {
  const share = parent
    .command('share')
    .description(`Share a ${noun.noun}, or list who has access`)
    .argument(`<${noun.noun}>`, 'Name of the item to share')
    .argument('[person]', 'Username or group (OWNER/NAME)')
    .addOption(
      new Option('--to <right>', 'Permission level; each level includes the previous ones')
        .choices([...noun.rights, ...(noun.signedRight === undefined ? [] : [noun.signedRight.name])])
        .default(noun.defaultRight),
    )
    .addHelpText('after', noun.examples)
  if (noun.signedRight !== undefined)
    share.option('-y, --yes', `Skip the confirmation prompt of --to ${noun.signedRight.name}`)
  share.action((name: string, person: string | undefined, flags: ShareFlags) =>
    host.run(share, (deps) => shareResource(deps, noun, name, person, flags)),
  )

  const unshare = parent
    .command('unshare')
    .description(`Revoke access to a ${noun.noun}, or leave one that is shared with you`)
    .argument(`<${noun.noun}>`, 'Name; OWNER/NAME if it is shared with you')
    .argument('[person]', 'Username or group (OWNER/NAME); omit to remove your own access')
  unshare.action((name: string, person: string | undefined) =>
    host.run(unshare, (deps) => unshareResource(deps, noun, name, person)),
  )
}

async function shareResource(
  deps: CliDeps,
  noun: ShareableKind,
  name: string,
  person: string | undefined,
  { to, yes = false }: ShareFlags,
): Promise<ExitCode> {
  const api = await openServer(deps)
  const resource = await noun.find(deps, api, name)
  if (person === undefined) {
    const signed = resource.owner === undefined ? await noun.signedRight?.list(deps, api, resource) : []
    await printShares(deps, noun.sharesOf(api), resource, signed)
    await noun.afterList?.(deps, api, resource)
    return EXIT.done
  }
  const right = noun.rights.find((one) => one === to)
  if (right === undefined) {
    const signed = await noun.signedRight?.grant(deps, api, resource, person, yes)
    deps.terminal.printJson({ [`${noun.noun}Id`]: resource.id, with: person, right: to, ...signed })
    return EXIT.done
  }
  await noun.sharesOf(api).set(resource.id, { with: person, right }, { signal: deps.signal })
  deps.terminal.print(
    `Shared ${printable(resource.name)} with ${printable(person)}, who can now ${RIGHT_LABELS[right]}.`,
  )
  if (resource.latest?.format === 'age') {
    deps.terminal.note('This context is sealed. Send them the passphrase through a separate channel.')
  }
  const more = await noun.afterChange?.(deps, api, { thing: resource, with: person, right })
  deps.terminal.printJson({ [`${noun.noun}Id`]: resource.id, with: person, right, ...more })
  return EXIT.done
}

async function unshareResource(
  deps: CliDeps,
  noun: ShareableKind,
  name: string,
  person: string | undefined,
): Promise<ExitCode> {
  const api = await openServer(deps)
  const call = { signal: deps.signal }
  const resource = await noun.find(deps, api, name)
  if (person === undefined && resource.owner === undefined) {
    throw new CliError('usage', `Specify the user or group to remove from ${printable(name)}`, {
      hint: `See who has access: muster ${noun.noun} share ${printable(name)}`,
    })
  }
  const target = person ?? (await api.accounts.session(call)).account.login
  const wasSigned = (await noun.signedRight?.revoke(deps, api, resource, target)) === true
  const hasShare =
    !wasSigned || (await noun.sharesOf(api).list(resource.id, call)).some((share) => share.with === target)
  if (hasShare) await noun.sharesOf(api).end(resource.id, target, call)
  deps.terminal.print(`${printable(referenceOf(resource))} is no longer shared with ${printable(target)}.`)
  const change = { thing: resource, with: target, right: undefined }
  const more = resource.owner === undefined ? await noun.afterChange?.(deps, api, change) : {}
  deps.terminal.printJson({ [`${noun.noun}Id`]: resource.id, with: target, ...more })
  return EXIT.done
}
