import { spawnSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { keepSoftwareFirst } from '../src/software/site-modules.ts'
import { createLaptop } from './laptop.ts'

const MODULE = `module() { export PATH=$HOME/site:$PATH PYTHONPATH=/opt/site-packages:src; [ "$2" != missing ]; }
ml() { module load "$@"; }`

function run(script: string): string {
  const { root, write } = createLaptop()
  symlinkSync(join(import.meta.dirname, '../../cluster'), join(root, 'program'))
  for (const name of ['site', 'job']) write({ [`${name}/python`]: `#!/bin/sh\necho ${name} $PYTHONPATH` }, 0o755)
  write({ '.profile': `${MODULE}\nmodule load default`, 'site/pyvenv.cfg': '' })
  write({ 'job.sh': keepSoftwareFirst(script) }, 0o755)
  const env = { HOME: root, MUSTER_RUN: root, MUSTER_PATH: `${root}/job`, PATH: `${root}/job:/usr/bin:/bin` }
  return spawnSync(join(root, 'job.sh'), { env, encoding: 'utf8' }).stdout.trim().split('\n').at(-1) ?? ''
}

test.each([
  ['module load python/3.11 # Comment\npython', 'job src'],
  ['module -q add "gcc/12" \\\n  python >/dev/null 2>&1 && python', 'job src'],
  ['if true; then ml Python; fi; python', 'job src'],
  ["setup() { module load 'python/3.11'; }; setup; python", 'job src'],
  ['(module load $(echo python); python)', 'job src'],
  ["cat <<'END'\nml 5\nEND", 'ml 5'],
  ['echo "Fortran:\nmodule addition\n"', 'module addition'],
  ['. ~/.profile; python', 'job src'],
  ['module load missing\npython', ''],
  ['module load missing || echo failed', 'failed'],
  ['echo "First; module load a; done"', 'First; module load a; done'],
  ['VIRTUAL_ENV=~/site; module load cuda; python', 'site /opt/site-packages:src'],
])('%j prints %j', (commands, expected) => {
  expect(run(`#!/bin/sh -eu\n${MODULE}\n${commands}`)).toBe(expected)
})

test("a login shell has the job's software", () => {
  expect(run('#!/bin/bash -l\n#SBATCH --time=1\n\npython')).toBe('job src')
})
