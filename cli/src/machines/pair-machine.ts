import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import { claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { type Pin, parsePin } from '@muster/protocol/pairing/pin.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { readSecretLine } from '../auth/read-secret.ts'
import type { CliDeps } from '../deps.ts'
import { STANDARD_INPUT } from '../files/text-file.ts'
import { describeMachine } from './format-apply.ts'

/** Reads a PIN from an argument, or from standard input for `-`. */
export async function readPin(deps: CliDeps, typed: string): Promise<Pin> {
  return parsePin(typed === STANDARD_INPUT ? (await readSecretLine(deps, typed, 'PIN')).reveal() : typed)
}

/**
 * Shows the machine that has this PIN, and makes it the user's.
 *
 * @param options - `warning` says whose PIN she must not use
 * @returns the machine, and its host name
 * @throws {CliError} declined; as `claimMachine`
 */
export async function pairMachine(
  deps: CliDeps,
  client: OwnerClient,
  pin: Pin,
  { warning, needsConfirmation }: { readonly warning: string; readonly needsConfirmation: boolean },
): Promise<{ readonly owned: OwnedMachine; readonly name: string }> {
  const { random, clock, signal, terminal } = deps
  const claimed = await claimMachine({ api: client.api, pin, random, clock, signal })
  try {
    terminal.note(describeMachine(deps, claimed.claim))
    terminal.note(warning)
    if (needsConfirmation && !(await terminal.confirm('Is this your machine?', signal))) {
      throw new CliError('declined', 'Canceled; nothing was changed on the machine')
    }
    await claimed.connect()
    const owned = await claimed.introduce(client)
    terminal.note('Paired. The machine is now yours.')
    if (client.keyring().clients.length === 1)
      terminal.note(
        'Only this CLI can change it. To keep a recovery key, run "muster device export --new-key recovery".',
      )
    return { owned, name: claimed.claim.facts.hostname }
  } finally {
    await claimed.close()
  }
}
