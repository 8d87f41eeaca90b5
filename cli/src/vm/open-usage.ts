import { join } from 'node:path'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { usageLines } from '@muster/protocol/wire/machines/usage.ts'
import type { CliDeps } from '../deps.ts'
import { browserCommand, openBrowser, openSecretUrl, pathForBrowser } from '../platform/platform.ts'
import { describeVm } from './lifecycle.ts'
import { ownLinkOf, readUsage } from './local-usage.ts'
import type { Vm } from './vm-folder.ts'
import { tryInVm } from './vm-ssh.ts'

/** How long a web server may take to listen after a boot. */
const LISTEN_TIMEOUT_SECONDS = 120

/**
 * Returns the link to the VM's web page, such as its notebook, once that accepts connections. The link is a secret,
 * because it has the page's token. Undefined if there is no page, or it does not respond.
 */
export async function findLink(deps: CliDeps, vm: Vm): Promise<string | undefined> {
  const { usage, usagePorts } = vm.record
  const link = ownLinkOf(vm.record)
  const target = usagePorts.find(({ hostPort }) => hostPort === Number(link?.port))?.target
  if (link === undefined || target === undefined) return undefined
  const { tokenFile } = readUsage(usage)
  const probe = target.startsWith('/') ? `[ -S ${target} ]` : `(: </dev/tcp/${target.replace(':', '/')}) 2>/dev/null`
  const script = `until ${probe}; do [ $SECONDS -lt ${LISTEN_TIMEOUT_SECONDS} ] || exit 1; sleep 1; done
${tokenFile === undefined ? 'true' : `head -c 200 ${quoteShell(tokenFile)}`}`
  const {
    exitCode,
    lines: [token],
  } = await tryInVm(deps, vm, script)
  if (exitCode !== 0) {
    deps.terminal.warn(`${link.href} does not respond.`)
    return undefined
  }
  if (token !== undefined) link.searchParams.set('token', token)
  return link.href
}

/** Prints how to use a running VM, and opens its web page if it has one. */
export async function presentVm(deps: CliDeps, vm: Vm, { open }: { readonly open: boolean }): Promise<void> {
  const { terminal, environment } = deps
  const link = await findLink(deps, vm)
  const described = await describeVm(deps, vm)
  const { name, state, usage } = described
  const entries = [
    ...usage,
    ...(vm.record.user === 'root' ? [] : [{ label: 'Log in as root, to install software', text: `ssh root@${name}` }]),
    { label: 'Stop it, or delete it', text: `muster vm stop ${name}    muster vm delete ${name}` },
  ]
  const summary =
    state === 'unfinished'
      ? `is running, but its context is not fully applied. "muster vm run" tries again`
      : `is ${state}`
  terminal.print(`\n${name} ${summary}. ${usageLines(entries).join('\n')}`)
  terminal.printJson(described)
  if (link === undefined || !open || terminal.isJson || browserCommand(environment, link) === undefined) return
  terminal.note('Opening it in your browser.')
  // A browser on Windows cannot read a file in WSL, so there the user pastes the token.
  if (environment.platform === 'wsl') await openBrowser(environment, link.replace(/\?.*/, ''))
  else await openSecretUrl(environment, link, await pathForBrowser(environment, join(vm.folder, 'open.html')))
}
