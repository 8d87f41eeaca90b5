import { spawnSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createLaptop } from './laptop.ts'

const MODULE = `module() { export PATH=$HOME/site:$PATH PYTHONPATH=/opt/site-packages:src; [ "$2" != missing ] || return 3; }
ml() { eval module load "$@"; }
export -f module ml`
/** This computer's own Lmod replaces BASH_ENV in the first login shell, which a job has behind it. */
const KEEP_HOOK = 'BASH_ENV=~/program/shell/keep-first.sh'

/** Like Lmod, the site defines its functions again in every bash. */
function run(script: string): string {
  const { root, write } = createLaptop()
  symlinkSync(join(import.meta.dirname, '../python'), join(root, 'program'))
  for (const name of ['site', 'job']) write({ [`${name}/python`]: `#!/bin/sh\necho ${name} $PYTHONPATH` }, 0o755)
  write({ 'job/tool': 'echo job', 'own/tool': 'echo own', 'job.sh': script }, 0o755)
  write({ 'init.sh': MODULE, '.profile': `${MODULE}\nmodule load default\n${KEEP_HOOK}`, 'site/pyvenv.cfg': '' })
  const env = {
    ...{ HOME: root, MUSTER_RUN: root, MUSTER_PATH: `${root}/job`, PATH: `${root}/job:/usr/bin:/bin` },
    ...{ BASH_ENV: `${root}/program/shell/keep-first.sh`, MUSTER_SITE_BASH_ENV: `${root}/init.sh` },
  }
  const { stdout, stderr } = spawnSync(join(root, 'job.sh'), { env, encoding: 'utf8', stdio: ['ignore'] })
  return stderr + (stdout.trim().split('\n').at(-1) ?? '')
}

test.each([
  ['module load python/3.11\npython', 'job src'],
  ['if true; then ml Python; fi; python', 'job src'],
  ['load=module; setup() { $load load python; }; setup; python', 'job src'],
  ["bash -c 'module load python; python'", 'job src'],
  ["bash --posix -c 'module load python; python'", 'job src'],
  ['source "$HOME/.profile"; python', 'job src'],
  ['. ~/init.sh; module load python; python', 'job src'],
  ['module load missing\npython', ''],
  ['module load missing || echo $?', '3'],
  ['echo false >~/a; . ~/a || echo $?', '1'],
  ["echo 'PATH=~/own:$PATH' >~/a; . ~/a; tool", 'own'],
  ['mkdir -p ~/rule/conda-meta; CONDA_PREFIX=~/rule; . ~/.profile; python', 'site /opt/site-packages:src'],
  ['mkdir -p ~/base/conda{-meta,bin}; CONDA_PREFIX=~/base; . ~/.profile; python', 'job src'],
  ['VIRTUAL_ENV=~/site; module load cuda; python', 'site /opt/site-packages:src'],
])('%j prints %j', (commands, expected) => {
  expect(run(`#!/bin/bash -eu\n${commands}`)).toBe(expected)
})

test("a login shell has the job's software", () => {
  expect(run('#!/bin/bash -l\npython')).toBe('job src')
})
