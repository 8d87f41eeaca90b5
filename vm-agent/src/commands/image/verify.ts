import { type VerifyReport, verify } from '@muster/image-hooks/verify.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { type CommandIo, print, printJson, warn } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { runCommand } from '../command-error.ts'
import { identityLines, treeRoot } from './image-tree-options.ts'

interface VerifyFlags {
  readonly root: string
  readonly image?: boolean
  readonly json?: boolean
}

const HELP = `
Modified files under /etc are listed but do not count as differences.

Exit codes: 0 no differences, 2 differences found, 65 nothing is installed there.`

/** Registers `verify`, which compares the installed files with the manifest. */
export function registerVerify(program: Command, io: CommandIo): void {
  program
    .command('verify')
    .description('check the installed files for changes')
    .option('--root <dir>', 'the tree to check', '/')
    .option('--image', 'also report machine-specific files (keys, machine-id) as differences')
    .option('--json', 'print JSON')
    .addHelpText('after', HELP)
    .action((flags: VerifyFlags) => runCommand(io, flags.json === true, () => verifyHere(io, flags)))
}

async function verifyHere(io: CommandIo, flags: VerifyFlags) {
  const report = await verify(await treeRoot(flags.root), { isImage: flags.image === true })
  if (flags.json === true) printJson(io, report)
  else show(io, report, flags)
  return report.differences.length === 0 ? EXIT.done : EXIT.differences
}

function show(io: CommandIo, report: VerifyReport, flags: VerifyFlags): void {
  for (const { path, kind, detail } of report.differences) print(io, `${kind.padEnd(10)} ${path}: ${detail}`)
  for (const { path } of report.changedConfig) print(io, `config     ${path} was changed (allowed)`)
  for (const version of report.extraVersions) print(io, `version    ${version} was fetched by self-update`)
  const { differences, checked, version } = report
  const result = differences.length === 0 ? 'as installed' : formatCount(differences.length, 'difference')
  print(io, `muster-agent ${version}: ${checked} files, links and directories checked, ${result}.`)
  if (report.root !== '/' && flags.image !== true) for (const line of identityLines(report.identity)) warn(io, line)
}
