import type { ApiClient } from '@muster/protocol/api/client.ts'
import { untilApproved } from '@muster/protocol/api/until-approved.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { DeviceKind } from '@muster/protocol/wire/accounts/accounts.ts'
import type { CliDeps } from '../deps.ts'

/**
 * Runs the device authorization flow: prints a code and waits for its approval in a browser.
 *
 * @param purpose - shown on the approval page after the client name
 * @param fetch - polls once for the result
 */
export async function runDeviceFlow<T>(
  deps: CliDeps,
  api: ApiClient,
  { kind, purpose }: { readonly kind: DeviceKind; readonly purpose?: string },
  fetch: (deviceCode: string) => Promise<T>,
): Promise<T> {
  const name = purpose === undefined ? clientName(deps) : `${clientName(deps).slice(0, 60)}, to ${purpose}`
  const device = await api.accounts.startDevice(kind, name, { signal: deps.signal })
  const { terminal } = deps
  const userCode = printable(device.userCode)
  const page = printable(device.verificationUri)
  const code = `Your one-time code: ${terminal.paint('bold', userCode, 'errors')}`
  terminal.report(`${code}\nOpen ${terminal.paint('cyan', page, 'errors')} and enter it there.`, { userCode, page })
  terminal.note('Waiting for your approval (Ctrl-C to cancel) …')
  return await untilApproved(device, fetch, deps)
}

/** The name under which this CLI appears in token lists and approval pages. */
export function clientName(deps: CliDeps): string {
  return printable(`muster on ${deps.environment.hostname}`).slice(0, 100)
}
