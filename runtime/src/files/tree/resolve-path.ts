/** Maximum number of symlinks in one path, as in the kernel. */
export const MAX_LINKS = 40
/** Maximum path length, as in the kernel. */
const MAX_PATH_LENGTH = 4095

/** `not-absolute` also for a NUL or a path that is too long · `link-loop` too many links · `link-refused`. */
export type PathFault = 'not-absolute' | 'link-loop' | 'link-refused'

/** Access to the links of a tree, and the rules for one path. */
export interface ResolveRules {
  /** Target of the link at a canonical path; undefined when there is no link. */
  readonly linkAt: (path: string) => Promise<string | undefined>
  /** Whether a link at the end of the path is followed. */
  readonly followLast: boolean
  /**
   * Whether the symlink at a canonical path may be followed. If not, it is refused in the middle of a path, and left
   * unresolved at the end. @default always
   */
  readonly mayFollow?: (path: string) => boolean | Promise<boolean>
}

/** The canonical path, or why there is none; `at` is the link that was refused. */
export type ResolvedPath = { readonly path: string } | { readonly fault: PathFault; readonly at: string }

/**
 * Resolves a path inside a tree as in a chroot: absolute symlinks start at the tree's root, and `..` cannot leave it.
 * Components that do not exist yet are kept as written.
 */
export async function resolvePath(path: string, rules: ResolveRules): Promise<ResolvedPath> {
  if (!path.startsWith('/') || path.includes('\0') || path.length > MAX_PATH_LENGTH) {
    return { fault: 'not-absolute', at: path }
  }
  const pending = componentsOf(path).reverse()
  let current = '/'
  let links = 0
  while (pending.length > 0) {
    const name = pending.pop() ?? ''
    if (name === '..') {
      current = current.slice(0, current.lastIndexOf('/')) || '/'
      continue
    }
    const next = current === '/' ? `/${name}` : `${current}/${name}`
    const target = await rules.linkAt(next)
    const isLast = pending.length === 0
    if (target === undefined || !(await isFollowed(rules, next, isLast))) {
      if (target !== undefined && !isLast) return { fault: 'link-refused', at: next }
      current = next
      continue
    }
    links += 1
    if (links > MAX_LINKS) return { fault: 'link-loop', at: next }
    if (target.startsWith('/')) current = '/'
    pending.push(...componentsOf(target).reverse())
  }
  return { path: current }
}

async function isFollowed(rules: ResolveRules, path: string, isLast: boolean): Promise<boolean> {
  if (isLast && !rules.followLast) return false
  return rules.mayFollow === undefined || (await rules.mayFollow(path))
}

function componentsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '' && part !== '.')
}
