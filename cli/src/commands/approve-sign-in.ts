import { admitClient } from '@muster/clusters/devices/sync-clusters.ts'
import { findCoordinatorGateway } from '@muster/gateway/gateway-session.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { hasPassword, inConfirmedSession } from '../auth/confirmed-session.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { reportSync, signingOptions } from '../auth/report-sync.ts'
import { openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { formatFields } from '../terminal/table.ts'

/** The flags of `muster device link`. */
export interface ApproveOptions {
  readonly passwordStdin?: boolean
  readonly yes?: boolean
}

/** Approves another device's sign-in. @param text - its code, or its sign-in link, which also links the device */
export async function approveSignIn(
  deps: CliDeps,
  text: string,
  { passwordStdin, yes }: ApproveOptions,
): Promise<ExitCode> {
  const url = URL.parse(text)
  const code = url?.searchParams.get('code') ?? text
  const newcomer = url?.hash ? decodeLink(url.hash.slice(url.hash.indexOf('=') + 1)) : undefined
  const { terminal, signal } = deps
  const tokenApi = await openServer(deps)
  const gateway = await findCoordinatorGateway(deps, tokenApi.baseUrl)
  if (passwordStdin !== true && gateway === undefined && !(await hasPassword(deps, tokenApi))) {
    const page = `${tokenApi.baseUrl}/device?code=${encodeURIComponent(code)}${url?.hash ?? ''}`
    terminal.note('Your account has no password. Approve the code in a browser where you are signed in:')
    terminal.print(page)
    terminal.printJson({ page, isApproved: false })
    return EXIT.done
  }
  const client = newcomer && (await openOwnerClient(deps, tokenApi))
  client?.requireAdmitted()
  const device = await inConfirmedSession(deps, { passwordStdin: passwordStdin === true }, 'approve', async (api) => {
    const pending = await api.accounts.pendingDevice(code, { signal })
    const facts = [
      [pending.kind, pending.clientName],
      ['requested from', pending.requestedFrom],
      ['expires', formatTime(pending.expiresAt)],
    ] as const
    terminal.note(formatFields(terminal, facts))
    terminal.note('Only approve if you just started this sign-in yourself and the codes match.')
    if (newcomer !== undefined) terminal.note('It will also be able to change all your machines and clusters.')
    if (yes !== true && !(await terminal.confirm('Grant it access to your account?', signal))) {
      throw new CliError('declined', 'Nothing was approved')
    }
    if (client && newcomer) reportSync(deps, await admitClient(client, newcomer, signingOptions(deps)))
    await api.accounts.approveDevice({ userCode: code }, { signal })
    return pending
  })
  terminal.print('Approved. The device will be signed in within a few seconds.')
  terminal.printJson({ isApproved: true, kind: device.kind, clientName: device.clientName })
  return EXIT.done
}
