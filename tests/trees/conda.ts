import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Report } from './debootstrap.ts'
import type { CondaPrograms } from './recipe.ts'

/** Number of attempts, because a busy registry usually responds on a retry. */
const TRIES = 3

/**
 * Installs conda-forge programs into a tree, leaving nothing behind on the host.
 *
 * @throws if the installation fails; micromamba's output has already been reported
 */
export function installFromConda({ folder, packages, links }: CondaPrograms, tree: string, report: Report): void {
  const downloads = mkdtempSync(join(tmpdir(), 'muster-conda-'))
  try {
    install(packages, { folder, tree, downloads }, report)
  } finally {
    rmSync(downloads, { recursive: true, force: true })
  }
  for (const [path, target] of Object.entries(links)) {
    mkdirSync(dirname(join(tree, path)), { recursive: true })
    symlinkSync(target, join(tree, path))
  }
}

function install(
  packages: readonly string[],
  { folder, tree, downloads }: { readonly folder: string; readonly tree: string; readonly downloads: string },
  report: Report,
): void {
  // Relocate the programs to the path that they have inside the tree.
  const locations = ['--root-prefix', downloads, '--prefix', join(tree, folder), '--relocate-prefix', folder]
  const source = ['--override-channels', '--channel', 'conda-forge']
  const argv = ['create', '--yes', '--quiet', '--always-copy', ...locations, ...source, ...packages]
  for (let left = TRIES; left > 0; left--) {
    report(`installing ${packages.join(', ')}`)
    const { status, stderr } = spawnSync('micromamba', argv, { encoding: 'utf8' })
    if (status === 0) return
    for (const line of stderr.trim().split('\n').slice(-10)) report(line.replace(/[a-z+]+:\/\/\S+/g, '(registry)'))
    rmSync(join(tree, folder), { recursive: true, force: true })
  }
  throw new Error(`${packages.join(', ')} cannot be installed from conda-forge`)
}
