import type { ApiClient } from '@muster/protocol/api/client.ts'
import { untilApproved } from '@muster/protocol/api/until-approved.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { signInLink } from '@muster/protocol/orders/link.ts'
import type { DeviceKind } from '@muster/protocol/wire/accounts/accounts.ts'
import type { CliDeps } from '../deps.ts'

/** Maximum length of the name that the browser shows for a sign-in request. */
const MAX_NAME_LENGTH = 100

/**
 * Runs the device authorization flow: prints a code and waits for its approval in a browser.
 *
 * @param purpose - shown on the approval page after the client name
 * @param keys - from `linkOfKeys`, to link this CLI in the same step
 * @param fetch - polls once for the result
 */
export async function runDeviceFlow<T>(
  deps: CliDeps,
  api: ApiClient,
  { kind, purpose, keys }: { readonly kind: DeviceKind; readonly purpose?: string; readonly keys?: string | undefined },
  fetch: (deviceCode: string) => Promise<T>,
): Promise<T> {
  const name = purpose === undefined ? clientName(deps) : `${clientName(deps).slice(0, 60)}, to ${purpose}`
  const device = await api.accounts.startDevice(
    { kind, clientName: name.slice(0, MAX_NAME_LENGTH) },
    { signal: deps.signal },
  )
  const { terminal } = deps
  const userCode = printable(device.userCode)
  const page = printable(device.verificationUri)
  const code = `Your one-time code: ${terminal.paint('bold', userCode, 'errors')}`
  const paint = (url: string) => terminal.paint('cyan', url, 'errors')
  const link = keys === undefined ? undefined : printable(signInLink(device, keys))
  const next =
    link === undefined
      ? `Open ${paint(page)} and enter it there.`
      : `Open this link to sign in and to let this CLI change your machines and clusters:\n${paint(link)}\nTo sign in only, enter the code at ${paint(page)}.`
  terminal.report(`${code}\n${next}`, { userCode, page, link })
  terminal.note('Waiting for your approval (Ctrl-C to cancel) …')
  return await untilApproved(device, fetch, deps)
}

/** The name under which this CLI appears in token lists and approval pages. */
export function clientName(deps: CliDeps): string {
  return printable(`muster on ${deps.environment.hostname}`).slice(0, 100)
}
