import { readdir, readFile } from 'node:fs/promises'

/** Returns the names of all running processes. The kernel truncates each to 15 characters. */
export async function runningPrograms(): Promise<readonly string[]> {
  const ids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name))
  // A process may exit at any time.
  const names = await Promise.all(ids.map((id) => readFile(`/proc/${id}/comm`, 'utf8').catch(() => '')))
  return names.map((name) => name.trim())
}
