import { resolve } from 'node:path'
import { bake } from '@muster/image-hooks/bake.ts'
import { agentToInstall, readReleaseKeys, settingsOf } from '@muster/image-hooks/install-options.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { type CommandIo, print, printJson, warn } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Command } from 'commander'
import { runCommand } from '../command-error.ts'

interface BakeFlags {
  readonly coordinator?: string
  readonly agent?: string
  readonly releaseKey?: string
  readonly json?: boolean
}

const HELP = `
The original is only read. The copy loses its machine ID, ssh host keys and cloud-init state, and keeps its accounts.
Requires guestfish and qemu-img, but not root.

Example:
  muster-agent bake cernvm5.raw cernvm5-muster.qcow2 --coordinator https://muster.example.org`

/** Registers `bake`, which installs the agent in a copy of a disk image. */
export function registerBake(program: Command, io: CommandIo): void {
  program
    .command('bake')
    .description('copy a disk image, and install the agent in the copy')
    .argument('<image>', 'a qcow2 or raw disk image')
    .argument('<out>', 'the qcow2 file to create')
    .option('--coordinator <url>', "address of the coordinator (default: each machine's console asks for it)")
    .option('--agent <file>', 'the executable to install (default: this one)')
    .option('--release-key <file>', 'public keys trusted to sign new versions')
    .option('--json', 'print JSON')
    .addHelpText('after', HELP)
    .action((image: string, out: string, flags: BakeFlags) =>
      runCommand(io, flags.json === true, async () => {
        const env = withoutUndefined({ ...io.environment, LC_ALL: 'C' })
        await bake(
          { clock: systemClock, env, signal: io.signal, report: (line) => flags.json || warn(io, line) },
          {
            image: resolve(image),
            out: resolve(out),
            agent: (await agentToInstall(flags.agent)).file,
            coordinator: settingsOf(flags)['coordinator'],
            releaseKeys: await readReleaseKeys(flags.releaseKey),
          },
        )
        if (flags.json === true) printJson(io, { image: resolve(out) })
        else print(io, `The agent is installed in ${out}. Boot a machine from it, and open its console.`)
        return EXIT.done
      }),
    )
}
