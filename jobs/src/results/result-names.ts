import { basename } from 'node:path'
import { foldPath } from '@muster/runtime/workstation/inspect-file.ts'
import { isCode, isCompiled } from '../laptop/file-kinds.ts'

/** What workflow tools, build tools and the Zarr format record about their results. */
const STATE = [
  /^(\.snakemake(_timestamp)?|\.nextflow(\.log(\.\d+)?)?|\.hydra|\.doit\.db(\.\w+)?|dvc\.lock|_targets)$/,
  /^(\.submitit|[\d_]+_submission\.sh|\.submission_file_[0-9a-f]+\.sh)$/,
  /^(\.ninja_(log|deps)|\.z(array|attrs|group|metadata))$/,
]
/** The rest of DVC's folder has its settings. */
const DVC_STATE = /(^|\/)\.dvc\/(cache|tmp)$/

/**
 * Whether a name is neither hidden nor deceptive. `rm *` would take one with a dash for an option, and a Windows drive
 * takes some for a path, or for another file's short name.
 */
export function isVisible(path: string): boolean {
  return !/^[.-]|\\|^[^.]{1,6}~\d+(\.|$)/.test(foldPath(basename(path)))
}

/** Whether nothing in a name says that the file could run. */
export function isData(path: string): boolean {
  return isVisible(path) && !isCode(path) && !isCompiled(path)
}

/** Whether a file or a folder has the name of a workflow tool's state. */
export function isWorkflowState(path: string): boolean {
  return STATE.some((pattern) => pattern.test(basename(path))) || DVC_STATE.test(path)
}
