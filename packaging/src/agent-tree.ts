import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runExecutable } from './architecture.ts'
import { BuildError } from './build-error.ts'

/** A package's files, laid out as they will be installed. */
export interface PackageTree {
  readonly folder: string
  /** Sorted absolute paths of the config files, whose local changes survive an upgrade. */
  readonly configFiles: readonly string[]
}

const MANIFEST = 'usr/lib/muster/manifest.json'
const ENABLED = 'etc/systemd/system/multi-user.target.wants'

/**
 * Runs the agent's installer into `folder`, so that a package has the same files as an image. Two things are left to
 * the maintainer scripts: enabling the unit, which presets decide, and `/bin/sh.before` and `/bin/sh.after`, which a
 * package cannot ship where `/bin` is a symlink.
 */
export function layAgentTree(agent: string, folder: string): PackageTree {
  mkdirSync(join(folder, 'etc'), { recursive: true, mode: 0o755 })
  const release = join(folder, 'etc/os-release')
  writeFileSync(release, 'ID=linux\n')
  runExecutable(agent, ['install', '--root', folder, '--no-legacy-names'], {
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
  })
  rmSync(release)
  rmSync(join(folder, 'etc/systemd'), { recursive: true })
  return { folder, configFiles: configFilesOf(readFileSync(join(folder, MANIFEST), 'utf8')) }
}

function configFilesOf(manifest: string): readonly string[] {
  const { entries }: { readonly entries?: readonly Record<string, unknown>[] } = JSON.parse(manifest)
  const files = (entries ?? []).flatMap(({ kind, path, isConfig }) =>
    kind === 'file' && isConfig === true && typeof path === 'string' ? [path] : [],
  )
  if (files.some((path) => path.startsWith(`/${ENABLED}`)) || files.length === 0) {
    throw new BuildError(
      'the files that the agent installed do not match the package layout',
      'See packaging/src/agent-tree.ts.',
    )
  }
  return files.sort()
}
