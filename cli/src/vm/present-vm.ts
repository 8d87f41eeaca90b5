import { join } from 'node:path'
import { describeVm } from '@muster/local-vm/vm/lifecycle.ts'
import { findLink } from '@muster/local-vm/vm/open-usage.ts'
import type { Vm } from '@muster/local-vm/vm/vm-folder.ts'
import { usageLines } from '@muster/protocol/wire/machines/usage.ts'
import { browserCommand, openBrowser, openSecretUrl, pathForBrowser } from '@muster/runtime/workstation/platform.ts'
import type { CliDeps } from '../deps.ts'
import { vmDeps } from './vm-deps.ts'

/** Prints how to use a running VM, and opens its web page if it has one. */
export async function presentVm(deps: CliDeps, vm: Vm, { open }: { readonly open: boolean }): Promise<void> {
  const { terminal, environment } = deps
  const link = await findLink(vmDeps(deps), vm)
  const described = await describeVm(vmDeps(deps), vm)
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
