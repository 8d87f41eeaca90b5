import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { OUTSIDE_DATA } from '../needs/catalog.ts'
import { type Campus, startCampus } from './campus.ts'
import { HOOK_TIMEOUT_MS, keepIfRequested } from './cases.ts'
import { PROXY } from './internet.ts'

/*
 * Each folder has a `laptop.sh` that sets up the researcher's environment and COMMAND. One copy runs on the laptop and
 * another through `muster run`, twice with an edit between. Their output and their data must be equal.
 */

interface Trial {
  /** Shell commands that change what the command prints. */
  readonly edit: string
  /** What the project needs from outside itself. */
  readonly outside?: string
}

const PRINT_MORE = `echo 'print("edited")' >>main.py`
const TRIALS: Readonly<Record<string, Trial>> = {
  'f01-her-versions': { edit: PRINT_MORE },
  'f02-patched-library': { edit: 'sed -i s/patched/repatched/ ../tabulate/tabulate.py', outside: '../tabulate' },
  'f03-frozen-own-project': { edit: 'sed -i s/edited/again/ src/*/__init__.py' },
  'f04-incomplete-list': {
    edit: `uv pip install -q docopt; echo 'import docopt; print(docopt.__version__)' >>main.py`,
  },
  'f05-own-command': { edit: 'sed -i s/drifted/again/ src/*/__init__.py' },
  'f06-conda-and-pip': { edit: PRINT_MORE },
  'f07-subfolder': { edit: 'echo 3,4 >../data/in.csv' },
  'f08-sibling-package': { edit: 'sed -i s/42/420/ ../lab-helpers/*.py', outside: '../lab-helpers' },
  'f09-linked-data': { edit: 'touch data/more.csv', outside: '../disk' },
  'f10-script-activates': { edit: PRINT_MORE },
  'f11-commit-in-results': { edit: 'git commit -qm Second --allow-empty' },
}
const OWN_TRIALS: Readonly<Record<string, Trial>> = {
  snakemake: { edit: 'echo "rows: 5" >config.yaml' },
  submitit: { edit: 'sed -i s/2/33/ model.py' },
  dask: { edit: 'sed -i s/2/33/ model.py' },
  'site-module': { edit: 'SEED=8' },
  'setup-install': { edit: 'sed -i s/installed/edited/ .venv/lib/*/site-packages/labmodel80.py' },
  'private-packages': { edit: `echo 'print("patched")' >>"$(.venv/bin/python -c 'import six; print(six.__file__)')"` },
}

const CERTIFICATES = '/etc/ssl/certs/ca-certificates.crt'
const TRUST = `export SSL_CERT_FILE=${CERTIFICATES} REQUESTS_CA_BUNDLE=${CERTIFICATES}`
const HUB_SETTINGS = Object.entries(process.env).flatMap(([name, value]) =>
  name.startsWith('HF_HUB_') ? `${name}=${value}` : [],
)
const ON_LAPTOP = `${TRUST} https_proxy=${PROXY} MUSTER_CLUSTER=campus UV_PYTHON_DOWNLOADS=never UV_LINK_MODE=copy
export PATH=$PATH:~/bin:/usr/local/bin GIT_{AUTHOR,COMMITTER}_{NAME=Ada,EMAIL=ada@example.org,DATE=2026-01-01T00:00Z}`
/** Each worker installs on its own disk, and Muster's program runs on the oldest Python that it supports. */
const ON_CLUSTER = `${TRUST} ${HUB_SETTINGS.join(' ')} SBATCH_PARTITION=short MUSTER_SCRATCH=/var/tmp MUSTER_PYTHON=~/old/bin/python`
const LIST_DATA = `find . -name '.?*' -prune -o -name '*.csv' -exec cksum {} + | sort`

describe('a job gives the result that the laptop gives', { tags: ['slurm', 'conda-channel'], timeout: 900_000 }, () => {
  const stack = new AsyncDisposableStack()
  let campus: Campus
  const shell = (script: string) => campus.laptop.run(`bash -ec ${quoteShell(`${ON_LAPTOP}\n${script}`)}`)
  function copy(parent: string, name: string): void {
    const input = execFileSync('tar', ['--create', '--mode=u+w', name], { cwd: parent })
    for (const side of ['here', 'there'])
      execFileSync(campus.laptop.shell, ['tar', '--extract', `--one-top-level=${side}`], { input })
  }

  async function compare(parent: string, name: string, { edit, outside }: Trial): Promise<void> {
    copy(parent, name)
    const twice = (side: string, first: string, second: string) =>
      shell(`cd ${side}/${name}; REMOTE=file://$PWD.git; git init -q --bare "$PWD.git"; source laptop.sh >&2
        ${first} "\${COMMAND[@]}"; ${LIST_DATA}; echo =====; ${edit}; ${second} "\${COMMAND[@]}"; ${LIST_DATA}`)
    const expected = await twice('here', '', '')
    const refused = `muster run --yes -- "\${COMMAND[@]}" 2>&1 | grep -q -- --allow`
    expect(
      await twice('there', outside ? `${refused}; muster run --allow ${outside} --` : 'muster run --', 'muster run --'),
    ).toBe(expected)
    expect(new Set(expected.split('\n=====\n')).size, 'the edit changes the result').toBe(2)
  }

  beforeAll(async () => {
    campus = await startCampus(stack, 'Slurm', true)
    await campus.laptop.install()
    const create = 'micromamba create -qy -c conda-forge'
    await shell(`${create} -p ~/tools uv python=3.11; mkdir bin; ln -s ~/tools/bin/{uv,python3.11} bin
      echo '${ON_CLUSTER}' | ssh campus 'cat >.bashrc; https_proxy=${PROXY} ${create} -p ~/old python=3.6'`)
  }, HOOK_TIMEOUT_MS)
  afterAll(() => keepIfRequested(campus?.laptop).finally(() => stack.disposeAsync()), HOOK_TIMEOUT_MS)

  test.each(Object.entries(OWN_TRIALS))('%s', (name, trial) =>
    compare(join(import.meta.dirname, 'trials'), name, trial),
  )

  describe('trials-6: her environment', { tags: ['outside-data'] }, () => {
    const parent = join(OUTSIDE_DATA, 'trials-6')
    test('f23', () => compare(parent, 'f23-git-diff', { edit: 'echo >>laptop.sh' }))

    test("f14: the job gets the versions of the system's Python", async () => {
      copy(parent, 'f14-no-environment')
      const script = `cd there/f14-*; export PATH=~/tools/bin:$PATH; mkdir -p ~/tools/condabin
        source laptop.sh >&2; muster run -- "\${COMMAND[@]}"; rm -r ~/.local/lib ~/tools/condabin`
      expect(await shell(script)).toBe('seconds in a day: 86400')
    })

    test('f19: the job gets the packages of an R that is in no active environment', async () => {
      copy(parent, 'f19-system-r')
      const script = `micromamba create -qy -c conda-forge -p ~/system-r r-r6 >&2; ln -s ~/system-r/bin/Rscript ~/bin
        cd there/f19-*; PATH=~/bin:$PATH muster run -- Rscript main.R; rm ~/bin/Rscript`
      expect(await shell(script)).toBe('loaded')
    })

    // The laptop of this test may lack the locale, so its own run shows nothing.
    test('f20: R sorts as in her locale', async () => {
      copy(parent, 'f20-sort-order')
      expect(await shell('cd there/f20-*; source laptop.sh >&2; muster run -- Rscript main.R')).toMatch(
        /^effect: 4\s*$/,
      )
    })
  })

  describe('trials-5', { tags: ['outside-data'] }, () => {
    const parent = join(OUTSIDE_DATA, 'trials-5')
    test.each(Object.entries(TRIALS))('%s', (name, trial) => compare(parent, name, trial))

    test('f12: the next job runs the new program, and the laptop keeps its own', async () => {
      copy(parent, 'f12-build-then-run')
      expect(await shell('cd there/f12-*; source laptop.sh >&2; muster run -- ./sim; ./sim')).toBe(
        'new model\nold model',
      )
    })

    test('f13: a sweep on CPUs gets no CUDA libraries, one thread for each CPU, and one copy of its model', async () => {
      copy(parent, 'f13-model-sweep')
      const logs = await shell(
        'cd there/f13-*; muster run --array 1-3 --sbatch=--nodelist=node1 -- python main.py {}; cat job-*/*.log',
      )
      expect(logs.match(/, 1 threads$|^\(1, 384\)/gm), logs).toHaveLength(6)
      expect(await shell(`ssh campus 'cat muster-runs/*/packages.txt'`)).not.toMatch(/nvidia|cuda/)
      expect(await shell(`ssh campus 'find . -path "*/blobs/*" -size +50M | wc -l'`)).toBe('1')
    })
  })
})
