import type { ApiClient } from '@muster/protocol/api/client.ts'
import { untilApproved } from '@muster/protocol/api/until-approved.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { DeviceKind } from '@muster/protocol/wire/accounts.ts'
import type { CliWorld } from './world.ts'

/**
 * Shows a code, and waits until somebody has approved it in a browser.
 *
 * @param purpose - told there, after the name of this machine
 * @param fetch - asks once for what the approval gives
 */
export async function byApproval<T>(
  world: CliWorld,
  api: ApiClient,
  { kind, purpose }: { readonly kind: DeviceKind; readonly purpose?: string },
  fetch: (deviceCode: string) => Promise<T>,
): Promise<T> {
  const name = purpose === undefined ? clientName(world) : `${clientName(world).slice(0, 60)}, to ${purpose}`
  const device = await api.accounts.startDevice(kind, name, { signal: world.signal })
  const { terminal } = world
  const userCode = printable(device.userCode)
  const page = printable(device.verificationUri)
  const code = `Your one-time code: ${terminal.paint('bold', userCode, 'errors')}`
  terminal.say(`${code}\nOpen ${terminal.paint('cyan', page, 'errors')} and enter it there.`, { userCode, page })
  terminal.note('Waiting for your approval (Ctrl-C to cancel) …')
  return await untilApproved(device, fetch, world)
}

/** How this command line calls itself. */
export function clientName(world: CliWorld): string {
  return printable(`muster on ${world.environment.hostname}`).slice(0, 100)
}
