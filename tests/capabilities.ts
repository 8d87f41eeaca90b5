import { accessSync, constants } from 'node:fs'
import { delimiter } from 'node:path'
import { hasProgram as isOnPath } from './run/programs.ts'

/** Whether this process has root privileges, which chown, chroot and building trees require. */
export function hasRoot(): boolean {
  return process.getuid?.() === 0
}

/** Whether a program is on PATH, or in a system folder that PATH may omit. */
export function hasProgram(name: string): boolean {
  return isOnPath(name, [process.env['PATH'] ?? '', '/usr/sbin', '/sbin', '/usr/bin'].join(delimiter))
}

/** Whether minimal Debian trees can be built here: root for ownership and chroots, and the Debian tools. */
export function canBuildTrees(): boolean {
  return hasRoot() && hasProgram('mmdebstrap') && hasProgram('apt-get') && hasProgram('flock')
}

/** Whether programs that Debian does not have can be installed into such trees, from conda-forge. */
export function canUseConda(): boolean {
  return hasProgram('micromamba')
}

/** Debian's browser, driven by the browser tests. */
export const CHROMIUM = '/usr/bin/chromium-headless-shell'

/** Whether the browser is installed. */
export function hasChromium(): boolean {
  try {
    accessSync(CHROMIUM, constants.X_OK)
    return true
  } catch {
    return false
  }
}
