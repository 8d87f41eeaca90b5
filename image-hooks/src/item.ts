import type { FileContent } from './image-tree.ts'

/**
 * What to do if the path already exists with other content.
 *
 * - `ours`: replace it, but fail if Muster did not install it
 * - `config`: replace it unless it was modified locally
 * - `seed`: always keep it
 */
export type Policy = 'ours' | 'config' | 'seed'

/** A file, link, directory or text snippet to install. */
export type Item =
  | {
      readonly kind: 'file'
      readonly path: string
      readonly mode: number
      readonly content: FileContent
      readonly sha256: string
      readonly policy: Policy
    }
  | { readonly kind: 'link'; readonly path: string; readonly target: string; readonly policy: Policy }
  | { readonly kind: 'directory'; readonly path: string; readonly mode: number }
  /** Text to append to a file that Muster does not own, unless all its lines are already present. */
  | { readonly kind: 'text'; readonly path: string; readonly text: string }
