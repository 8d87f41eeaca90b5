import { timeWords } from '@muster/protocol/format/time.ts'
import type { DeviceKind } from '@muster/protocol/wire/accounts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { hasPassword, inConfirmedSession } from '../confirmed-session.ts'
import { openServer } from '../server.ts'
import { formatFields } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface ApproveOptions {
  readonly passwordStdin?: boolean
  readonly yes?: boolean
}

/** `muster account approve` */
export function addAccountApprove(parent: Command, host: CommandHost): void {
  const command = parent
    .command('approve')
    .description('let in the browser or command line that shows a code')
    .argument('<code>', 'the eight letters that it shows')
    .option('--password-stdin', 'read your password from standard input instead of asking for it')
    .option('-y, --yes', 'do not ask whether it is yours')
  command.action((code: string, options: ApproveOptions) => host.run(command, (world) => approve(world, code, options)))
}

const KINDS: Readonly<Record<DeviceKind, string>> = { program: 'program', browser: 'browser', command: 'command' }

async function approve(world: CliWorld, code: string, { passwordStdin, yes }: ApproveOptions): Promise<ExitCode> {
  const { terminal, signal } = world
  const asking = await openServer(world)
  if (passwordStdin !== true && !(await hasPassword(world, asking))) {
    const page = `${asking.baseUrl}/device?code=${encodeURIComponent(code)}`
    terminal.note('Your account has no password. Approve the code in a browser where you are signed in:')
    terminal.print(page)
    terminal.printJson({ page, isApproved: false })
    return EXIT.done
  }
  const device = await inConfirmedSession(world, { passwordStdin: passwordStdin === true }, 'approve', async (api) => {
    const pending = await api.accounts.pendingDevice(code, { signal })
    const facts = [
      [KINDS[pending.kind], pending.clientName],
      ['asked from', pending.requestedFrom],
      ['expires', timeWords(pending.expiresAt)],
    ] as const
    terminal.note(formatFields(terminal, facts))
    terminal.note('Approve it only if you have started it yourself just now, and it shows this code.')
    if (yes !== true && !(await terminal.confirm('Give it access to your account?', signal))) {
      throw new CliError('declined', 'Nothing was approved')
    }
    await api.accounts.approveDevice(code, { signal })
    return pending
  })
  terminal.print('Approved. It is signed in to your account within seconds.')
  terminal.printJson({ isApproved: true, kind: device.kind, clientName: device.clientName })
  return EXIT.done
}
