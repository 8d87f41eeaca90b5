import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { SharesApi } from '@muster/protocol/api/shares-api.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { type Right, referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { printShares, RIGHT_WORDS, type Shareable } from '../sharing.ts'
import type { CliWorld } from '../world.ts'

/** One kind of things that can be shared. */
export interface SharedNoun {
  readonly noun: 'context' | 'cluster' | 'machine'
  /** What can be allowed. */
  readonly rights: readonly Right[]
  /** What is allowed when nothing else is said. */
  readonly usualRight: Right
  /** Shown below the help. */
  readonly examples: string
  sharesOf(api: ApiClient): SharesApi
  find(world: CliWorld, api: ApiClient, name: string): Promise<Shareable>
  /** What else has to be done when a share is new, or has ended; it says so itself. @returns more facts for `--json` */
  afterChange?(world: CliWorld, api: ApiClient, change: ShareChange): Promise<object>
  /** Says what the owner has to do about the shares. */
  afterList?(world: CliWorld, api: ApiClient, thing: Shareable): Promise<void>
}

/** A share as it is now. */
export interface ShareChange {
  readonly thing: Shareable
  readonly with: string
  /** Undefined: it has ended. */
  readonly right: Right | undefined
}

/** `muster context share`, `muster cluster share`, and what takes it back */
export function addShareCommands(parent: Command, host: CommandHost, noun: SharedNoun): void {
  const share = parent
    .command('share')
    .description(`share a ${noun.noun} with somebody, or see with whom it is shared`)
    .argument(`<${noun.noun}>`, 'its name')
    .argument('[person]', 'sign-in name of somebody, or OWNER/NAME of a group')
    .addOption(
      new Option('--to <right>', 'what they may do; each includes those before it')
        .choices(noun.rights)
        .default(noun.usualRight),
    )
    .addHelpText('after', noun.examples)
  share.action((name: string, person: string | undefined, { to }: { readonly to: Right }) =>
    host.run(share, (world) => shareThing(world, noun, name, person, to)),
  )

  const unshare = parent
    .command('unshare')
    .description(`take a ${noun.noun} back from somebody; or give one back that is shared with you`)
    .argument(`<${noun.noun}>`, 'its name; OWNER/NAME of one that is shared with you')
    .argument('[person]', 'sign-in name, or OWNER/NAME of a group; left out for what is shared with you')
  unshare.action((name: string, person: string | undefined) =>
    host.run(unshare, (world) => unshareThing(world, noun, name, person)),
  )
}

async function shareThing(
  world: CliWorld,
  noun: SharedNoun,
  name: string,
  person: string | undefined,
  right: Right,
): Promise<ExitCode> {
  const api = await openServer(world)
  const thing = await noun.find(world, api, name)
  if (person === undefined) {
    await printShares(world, noun.sharesOf(api), thing)
    await noun.afterList?.(world, api, thing)
    return EXIT.done
  }
  await noun.sharesOf(api).set(thing.id, { with: person, right }, { signal: world.signal })
  world.terminal.print(`${printable(person)} may now ${RIGHT_WORDS[right]}: ${printable(thing.name)}.`)
  if (thing.latest?.format === 'age') {
    world.terminal.note(
      'It is sealed. They need its passphrase, too: tell it to them yourself, not through this coordinator.',
    )
  }
  const more = await noun.afterChange?.(world, api, { thing, with: person, right })
  world.terminal.printJson({ [`${noun.noun}Id`]: thing.id, with: person, right, ...more })
  return EXIT.done
}

async function unshareThing(
  world: CliWorld,
  noun: SharedNoun,
  name: string,
  person: string | undefined,
): Promise<ExitCode> {
  const api = await openServer(world)
  const call = { signal: world.signal }
  const thing = await noun.find(world, api, name)
  if (person === undefined && thing.owner === undefined) {
    throw new CliError('usage', `With whom shall ${printable(name)} be shared no longer?`, {
      hint: `See them with: muster ${noun.noun} share ${printable(name)}`,
    })
  }
  const target = person ?? (await api.accounts.session(call)).account.login
  await noun.sharesOf(api).end(thing.id, target, call)
  world.terminal.print(`${printable(referenceOf(thing))} is no longer shared with ${printable(target)}.`)
  const change = { thing, with: target, right: undefined }
  const more = thing.owner === undefined ? await noun.afterChange?.(world, api, change) : {}
  world.terminal.printJson({ [`${noun.noun}Id`]: thing.id, with: target, ...more })
  return EXIT.done
}
