import { cpSync, globSync } from 'node:fs'
import { join } from 'node:path'

/** The examples' own files. People run the examples in the checkout, so anything else there may be somebody's results. */
const SOURCES = [
  'examples/README.md',
  'examples/analysis/{analyze.py,environment.yml,pendulum.csv}',
  'examples/mpi/{Makefile,environment.yml,pi.c}',
  'examples/sweep/{fit.py,requirements.txt,data/sample-[1-6].csv}',
]

/** Copies the examples of the checkout at `root` to `examples/` in `folder`. */
export function copyExamples(root: string, folder: string): void {
  for (const path of globSync(SOURCES, { cwd: root })) cpSync(join(root, path), join(folder, path))
}
