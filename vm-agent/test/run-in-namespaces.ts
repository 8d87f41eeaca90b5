import { execFile, execFileSync } from 'node:child_process'
import { promisify } from 'node:util'

/** Runs a program as the first process of its own mount and PID namespaces. @returns the JSON that it prints */
export async function runInNamespaces(entry: string): Promise<unknown> {
  const namespaces = ['--mount', '--pid', '--fork', '--kill-child']
  const { stdout } = await promisify(execFile)('unshare', [...namespaces, process.execPath, entry])
  return JSON.parse(stdout)
}

/** For such a program: hides a folder of the system behind an empty one. */
export function hideFolder(path: string): void {
  if (process.pid !== 1) throw new Error('this program would change the machine outside its own namespaces')
  execFileSync('mount', ['--no-mtab', '-t', 'tmpfs', 'tmpfs', path])
}
