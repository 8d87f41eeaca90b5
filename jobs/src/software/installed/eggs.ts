import { existsSync, lstatSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { pathBelow, pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { readRecord } from '../../laptop/gate.ts'
import { isEnvironment } from '../../laptop/project-files.ts'
import type { InstalledEnvironment, PythonPackage } from './environment.ts'

/*
 * `python setup.py install` records neither a package's origin nor its files, and no index need have that code. It leaves
 * an `.egg-info` beside the modules or, before setuptools 80, an `.egg` that easy-install.pth lists.
 */

/** Whether setup.py has installed a package into an environment. Unlike it, pip lists the installed files. */
export function isFromSetupPy({ prefix }: InstalledEnvironment, { location }: PythonPackage): boolean {
  const isOwn = isEnvironment(prefix) && pathBelow(prefix, location) !== undefined
  return isOwn && location.endsWith('.egg-info') && !existsSync(join(location, 'installed-files.txt'))
}

/** Lists the modules, metadata and commands of such a package, relative to site-packages. */
export function listUnrecordedFiles(
  { prefix }: InstalledEnvironment,
  { location, modules }: PythonPackage,
): readonly string[] {
  const site = dirname(location)
  const read = (name: string) => readRecord(site, join(location, name))
  const commands = new Set([
    ...(read('entry_points.txt').match(/^[\w.-]+/gm) ?? []),
    ...read('SOURCES.txt')
      .split('\n')
      .map((path) => basename(path)),
  ])
  return [
    location,
    ...pathsIn(site).filter((path) => modules.includes(basename(path).replace(/\..*/, ''))),
    ...pathsIn(join(prefix, 'bin')).filter((path) => commands.has(basename(path))),
  ].flatMap((path) => listFilesAt(site, path))
}

/** Lists the regular files at or below a path, relative to `site`. Links are not followed. */
export function listFilesAt(site: string, path: string): readonly string[] {
  const stats = lstatSync(path)
  if (stats.isFile()) return [relative(site, path)]
  const isSource = stats.isDirectory() && basename(path) !== '__pycache__'
  return isSource ? pathsIn(path).flatMap((inner) => listFilesAt(site, inner)) : []
}

/** Returns a line for a `.pth` file in any folder, which adds an egg in the environment's site-packages. */
export function formatEggPath(name: string): string {
  return `import sys, sysconfig; sys.path.append(sysconfig.get_path("purelib") + ${JSON.stringify(`/${name}`)})`
}
