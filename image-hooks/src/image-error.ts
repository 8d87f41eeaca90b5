import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'

/**
 * Reasons why an image operation fails.
 *
 * - `no-root-tree`: the directory is not a Linux root file system
 * - `no-agent`: there is no executable to install
 * - `bad-option`: an option has an invalid value
 * - `unsupported-image`, `image-too-small`: the agent cannot run in a disk image, or does not fit
 * - `no-tool`: a program that opens disk images is not installed
 * - `foreign-file`: a file not installed by Muster is in the way
 * - `unsafe-path`: a path has a symlink loop or a non-directory component
 * - `not-installed`: the agent is not installed in the tree
 * - `agent-runs`: a running agent is using this state directory
 * - `not-permitted`: the user cannot write to the tree
 * - `disk-full`, `write-failed`: a write failed
 * - `start-failed`: the unit failed to start
 */
export type ImageErrorCode =
  | 'no-root-tree'
  | 'no-agent'
  | 'bad-option'
  | 'unsupported-image'
  | 'image-too-small'
  | 'no-tool'
  | 'foreign-file'
  | 'unsafe-path'
  | 'not-installed'
  | 'agent-runs'
  | 'not-permitted'
  | 'disk-full'
  | 'write-failed'
  | 'start-failed'

/** A failure to install, verify or uninstall the agent in an image or on a machine. */
export class ImageError extends CodedError<ImageErrorCode> {}

/** Converts a failed system call on a tree path to an `ImageError`. */
export function toImageError(cause: unknown, path: string, verb: string): ImageError {
  if (cause instanceof ImageError) return cause
  const code = systemCode(cause)
  const details = { path }
  switch (code) {
    case 'ENOSPC':
    case 'EDQUOT':
      return new ImageError('disk-full', `${path} cannot be ${verb}: the disk is full`, {
        cause,
        details,
        hint: 'Free up disk space (the agent needs about 120 MB) and try again.',
      })
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return new ImageError('not-permitted', `${path} cannot be ${verb} (${code})`, {
        cause,
        details,
        hint: code === 'EROFS' ? 'Mount the tree read-write.' : 'Run this as root, or on a tree that you own.',
      })
    case 'ENOTDIR':
    case 'ELOOP':
    case 'EISDIR':
    case 'EEXIST':
      return new ImageError(
        'unsafe-path',
        `${path} cannot be ${verb}: the path has an unexpected file type (${code})`,
        {
          cause,
          details,
          hint: `Check ${path} in the tree, move it out of the way, and try again.`,
        },
      )
    default:
      return new ImageError('write-failed', `${path} cannot be ${verb} (${code ?? String(cause)})`, {
        cause,
        details,
        hint: "Check the tree's file system and try again.",
      })
  }
}
