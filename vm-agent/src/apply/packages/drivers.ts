import type { PackageManager } from '@muster/contexts/distributions/distribution.ts'
import type { TargetMachine } from '../machine.ts'
import { findProgram } from '../programs/find-program.ts'
import { aptDriver } from './apt.ts'
import { dnfDriver } from './dnf.ts'
import type { PackageDriver } from './package-manager.ts'

/** The driver of each package manager. */
export const DRIVERS: Readonly<Record<PackageManager, PackageDriver>> = { apt: aptDriver, dnf: dnfDriver }

/** Finds a machine's package manager: that of its distribution's family, or else whichever is installed. */
export async function findDriver({ setting, tree }: TargetMachine): Promise<PackageDriver | undefined> {
  if (setting.packageManager !== undefined) return DRIVERS[setting.packageManager]
  if ((await findProgram(tree, 'apt-get')) !== undefined) return aptDriver
  return (await findProgram(tree, 'dnf')) === undefined ? undefined : dnfDriver
}
