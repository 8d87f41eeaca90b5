import { runTool } from './run-tool.ts'

/** Returns the highest glibc version that a binary requires, such as `2.28`, or undefined if it requires none. */
export function neededGlibc(file: string): string | undefined {
  const versions = runTool('readelf', ['--use-dynamic', '--symbols', '--wide', file]).matchAll(
    /\bGLIBC_(\d+(?:\.\d+)+)/g,
  )
  return [...new Set([...versions].map((match) => match[1] ?? ''))].sort(compareVersions).at(-1)
}

/** Returns the file names of the shared libraries that a binary needs. */
export function neededLibraries(file: string): readonly string[] {
  const entries = runTool('readelf', ['--dynamic', '--wide', file]).matchAll(/\(NEEDED\).*\[(.+)\]/g)
  return entries.map((match) => match[1] ?? '').toArray()
}

/** Compares versions numerically, so 2.9 sorts before 2.28. */
export function compareVersions(a: string, b: string): number {
  const others = b.split('.').map(Number)
  for (const [index, number] of a.split('.').map(Number).entries()) {
    const difference = number - (others[index] ?? 0)
    if (difference !== 0) return difference
  }
  return a.split('.').length - others.length
}
