import { basename, extname } from 'node:path'
import { foldPath } from '@muster/runtime/workstation/inspect-file.ts'

/* The names that may arrive in the user's own folders unasked. A name that is missing here only costs one question. */

/** Extensions, or names such as that of `out-12`, of formats that no tool runs or obeys merely because the file is there. */
const DATA = new Set(
  `png jpg jpeg gif webp bmp tif tiff svg eps pdf mp4 mov avi webm wav mp3 flac html md docx xlsx xls ods ipynb
  txt csv tsv tab dat data log out err json jsonl ndjson geojson db sqlite sqlite3 duckdb zip tar tgz bin raw
  npy npz parquet arrow feather h5 hdf5 h5ad nc grib fits root mat rds rda rdata jld2 dta sav pkl pickle joblib
  pt pth ckpt keras onnx gguf safetensors vtk vtu vti vtp stl ply xyz pdb cif sdf gro dcd xtc trr edr xvg cube
  fa fasta fastq fq sam bam bai cram vcf bed gff gtf nwk nii dcm
  done output result results notes stdout stderr`.split(/\s+/),
)
/** Files in those formats that tools take their settings or their packages from. */
const SETTINGS = [
  /^(cmake(lists|cache)|conanfile|.*(requirements|constraints).*|entry_points|runtime|apt)\.txt$/,
  /^(package(-lock)?|npm-shrinkwrap|composer|deno|kernel|biome|project|nx|turbo|vcpkg|compile_commands)\.json$/,
  /(config|settings|presets).*\.json$/,
]
/** In a format for settings, but with a name that no tool takes them from. */
const RESULT = /(^|[._-])(metrics?|results?|scores?|stats|statistics|summary|report)([._\d-].*)?\.(ya?ml|toml|xml)$/
/** What workflow tools, build tools and the Zarr format record about their results. */
const STATE = [
  /^(\.snakemake(_timestamp)?|\.nextflow(\.log(\.\d+)?)?|\.hydra|\.doit\.db(\.\w+)?|dvc\.lock|_targets)$/,
  /^(\.submitit|[\d_]+_submission\.sh|\.submission_file_[0-9a-f]+\.sh)$/,
  /^(\.ninja_(log|deps)|\.z(array|attrs|group|metadata))$/,
]
/** The rest of DVC's folder has its settings. */
const DVC_STATE = /(^|\/)\.dvc\/(cache|tmp)$/

const nameOf = (path: string) => foldPath(basename(path))

/**
 * Whether a name is neither hidden nor deceptive. `rm *` would take one with a dash for an option, and a Windows drive
 * takes some for a path, or for another file's short name.
 */
export function isVisible(path: string): boolean {
  return !/^[.-]|\\|^[^.]{1,6}~\d+(\.|$)/.test(nameOf(path))
}

/** Whether a name is that of data: a picture, a table, a log, a model, or a numbered chunk. */
export function isData(path: string): boolean {
  const name = nameOf(path).replace(/\.(gz|bz2|xz|zst)$/, '')
  if (!isVisible(path) || SETTINGS.some((pattern) => pattern.test(name))) return false
  const isNumbered = /(^|\.)\d+$/.test(name) && !/\.(so|dylib)\./.test(name)
  const format = name.includes('.') ? extname(name).slice(1) : name.replace(/[\d_-]+$/, '')
  return DATA.has(format) || isNumbered || RESULT.test(name)
}

/** Whether a file or a folder has the name of a workflow tool's state. */
export function isWorkflowState(path: string): boolean {
  return STATE.some((pattern) => pattern.test(basename(path))) || DVC_STATE.test(path)
}
