import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Folders that every container expects. */
const FOLDERS = ['bin', 'dev', 'etc', 'home', 'proc', 'sys', 'tmp', 'var/tmp', '.singularity.d/actions']
/** The scripts that Apptainer uses to run a command, and that HTCondor uses to test an image before its first job. */
const ACTIONS = { exec: 'exec "$@"', test: 'exit 0' } as const

/** Creates a minimal Apptainer image, a folder with little more than a shell, in a tree that has busybox. */
export function layContainerImage(tree: string, folder: string): void {
  const image = join(tree, folder)
  for (const path of FOLDERS) mkdirSync(join(image, path), { recursive: true })
  for (const [name, script] of Object.entries(ACTIONS)) {
    writeFileSync(join(image, '.singularity.d/actions', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  }
  for (const name of ['passwd', 'group']) writeFileSync(join(image, 'etc', name), '')
  cpSync(join(tree, 'bin/busybox'), join(image, 'bin/busybox'))
  for (const name of ['sh', 'ls', 'env', 'true']) symlinkSync('busybox', join(image, 'bin', name))
}
