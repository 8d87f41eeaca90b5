import { spawnSync } from 'node:child_process'
import { accessSync, constants, statSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'

/** PATH, with the system folders that an ordinary user's omits. */
export const SEARCH_PATH = [process.env['PATH'] ?? '/usr/bin', '/usr/sbin', '/sbin'].join(delimiter)

/** Whether this process runs as user 0. What that user may do here is a separate question. */
export function hasRoot(): boolean {
  return process.getuid?.() === 0
}

/** Whether a search path has an executable with this name. */
export function hasProgram(name: string, searchPath = SEARCH_PATH): boolean {
  return searchPath.split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, name), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

/** Whether a command exists and exits with 0. */
export function succeeds(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore', env: { PATH: SEARCH_PATH } }).status === 0
}

/** Whether every user can reach a path, and enter or execute it. */
export function isOpenToOthers(path: string): boolean {
  return (statSync(path).mode & constants.S_IXOTH) !== 0 && (path === '/' || isOpenToOthers(dirname(path)))
}
