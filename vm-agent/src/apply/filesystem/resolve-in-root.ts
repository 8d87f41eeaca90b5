import { MAX_LINKS, resolvePath } from '@muster/runtime/files/tree/resolve-path.ts'
import { ApplyError } from '../apply-error.ts'
import { parentOf, type TreeReader } from './entry.ts'
import { isOpenToOthers } from './open-to-others.ts'

/** How `resolveInRoot` treats links. */
export interface ResolveOptions {
  /** Whether a link at the end of the path is followed. @default true */
  readonly followLast?: boolean
  /** Never follow links under this canonical directory. It belongs to a user, regardless of its current owner. */
  readonly noLinksBelow?: string
  /** Follow every link, as other programs do. The result is only safe to inspect. @default false */
  readonly followsUntrusted?: boolean
}

/**
 * Resolves a path inside a tree as a chroot would: absolute links start at the tree's root, and `..` cannot leave it.
 * Components that do not exist yet are taken literally.
 *
 * A link is followed only if no one but root could have created it; otherwise users could redirect root's writes. An
 * untrusted link at the end of the path is returned as is, so that it can be replaced.
 * @param path - absolute path on the machine
 * @throws {ApplyError} link-loop; wrong-type - untrusted link, NUL byte, or a relative or overlong path
 */
export async function resolveInRoot(tree: TreeReader, path: string, options: ResolveOptions = {}): Promise<string> {
  const { noLinksBelow, followLast = true, followsUntrusted = false } = options
  const resolved = await resolvePath(path, {
    followLast,
    async linkAt(candidate) {
      const entry = await tree.entry(candidate)
      return entry?.type === 'link' ? entry.target : undefined
    },
    mayFollow: async (candidate) =>
      followsUntrusted || (!isBelow(candidate, noLinksBelow) && !(await isOpenToOthers(tree, parentOf(candidate)))),
  })
  if ('path' in resolved) return resolved.path
  switch (resolved.fault) {
    case 'not-absolute':
      throw new ApplyError('wrong-type', `${JSON.stringify(path.slice(0, 100))} is not an absolute path`, {
        hint: 'Start the path with /.',
      })
    case 'link-refused':
      throw new ApplyError('wrong-type', `${resolved.at} is a symbolic link in a directory that others can write to`, {
        hint: `Replace the link ${resolved.at} with its target.`,
        details: { path: resolved.at },
      })
    case 'link-loop':
      throw new ApplyError('link-loop', `${path} leads through more than ${MAX_LINKS} symbolic links`, {
        hint: 'Fix the links on the machine.',
        details: { path },
      })
  }
}

function isBelow(candidate: string, directory: string | undefined): boolean {
  return directory !== undefined && candidate.startsWith(directory === '/' ? '/' : `${directory}/`)
}
