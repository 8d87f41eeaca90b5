import { openImageTree } from '@muster/image-hooks/image-tree.ts'
import { installedManifest } from '@muster/image-hooks/manifest.ts'
import { type CommandIo, print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { runCommand } from '../command-error.ts'
import { treeRoot } from './image-tree-options.ts'

interface ManifestFlags {
  readonly root: string
  readonly json?: boolean
}

/** Registers `manifest`, which lists the installed files. */
export function registerManifest(program: Command, io: CommandIo): void {
  program
    .command('manifest')
    .description('list the installed files')
    .option('--root <dir>', 'the tree to check', '/')
    .option('--json', 'print JSON')
    .action((flags: ManifestFlags) => runCommand(io, flags.json === true, () => showManifest(io, flags)))
}

async function showManifest(io: CommandIo, flags: ManifestFlags) {
  const manifest = await installedManifest(openImageTree(await treeRoot(flags.root)))
  if (flags.json === true) {
    printJson(io, manifest)
    return EXIT.done
  }
  for (const entry of manifest.entries) {
    const mode = 'mode' in entry ? entry.mode.toString(8).padStart(4, '0') : '-'
    const what = entry.kind === 'file' ? entry.sha256.slice(0, 12) : entry.kind === 'link' ? `-> ${entry.target}` : ''
    const config = 'isConfig' in entry && entry.isConfig ? ' (configuration)' : ''
    print(io, `${entry.kind.padEnd(9)} ${mode.padStart(4)} ${entry.path} ${what}${config}`.trimEnd())
  }
  print(
    io,
    `muster-agent ${manifest.version}${manifest.isComplete ? '' : '; an install was interrupted: run it again'}`,
  )
  return EXIT.done
}
