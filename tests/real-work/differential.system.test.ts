import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import { afterAll, beforeAll, describe, expect, type TestOptions, test, vi } from 'vitest'
import { OUTSIDE_DATA } from '../needs/catalog.ts'
import { type Campus, startCampus } from './campus.ts'
import { HOOK_TIMEOUT_MS, keepIfRequested } from './cases.ts'
import { PROXY } from './internet.ts'

/*
 * Each folder has a `laptop.sh` that sets up the researcher's environment and COMMAND. One copy runs on the laptop and
 * another through `muster run`: fresh, again after an edit, and then on the laptop. Their output, and all that changes
 * in the folder and beside it, must be equal.
 */

interface Trial {
  /** Shell commands that change what the command prints. */
  readonly edit: string
  /** What the project needs from outside itself. */
  readonly outside?: string
  /** Her answers, as options of `muster run`. */
  readonly options?: string
  /** A pattern for the names that must differ, such as logs with a job's ID. */
  readonly differs?: string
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
/** Trials of which folder a job gets, and of what it leaves there. */
const FOLDER_TRIALS: Readonly<Record<string, Trial>> = {
  'f15-nested-project': { edit: 'cp ../data/in.csv ../data/more.csv', options: '--project ..' },
  'f16-make-clean': { edit: 'sed -i s/=1000/=7/ Makefile; make -s clean', options: '--accept sim' },
  'f17-cleared-results': { edit: 'muster run -- python3 simulate.py 1' },
  'f18-linked-output': { edit: 'sed -i s/0.1/0.2/ train.py', options: '--allow-write ../disk' },
  'f22-figures-beside-code': { edit: 'echo newer >../data/in.csv', options: '--project ..' },
}
/** Trials of a project's path, history and packages. */
const PATH_TRIALS: Readonly<Record<string, Trial>> = {
  'f25-path-in-settings': { edit: 'touch data/more.csv' },
  'f26-path-in-program': { edit: 'echo 7 >steps.txt' },
  'f27-latex-table': { edit: 'sed -i s/new/newer/ main.py' },
  'f28-history': { edit: 'echo 2 >data.csv; git commit -qam Correct' },
  'f29-added-to-uv': { edit: PRINT_MORE },
  'f31-poetry-version': { edit: PRINT_MORE },
}
const OWN_TRIALS: Readonly<Record<string, Trial>> = {
  snakemake: { edit: 'echo "rows: 5" >config.yaml', differs: '.snakemake' },
  submitit: { edit: 'sed -i s/2/33/ model.py', differs: 'logs' },
  dask: { edit: 'sed -i s/2/33/ model.py' },
  'site-module': { edit: 'SEED=8' },
  'setup-install': { edit: 'sed -i s/installed/edited/ .venv/lib/*/site-packages/labmodel80.py' },
  'private-packages': { edit: `echo 'print("patched")' >>"$(.venv/bin/python -c 'import six; print(six.__file__)')"` },
}

const CERTIFICATES = '/etc/ssl/certs/ca-certificates.crt'
const TRUST = `export SSL_CERT_FILE=${CERTIFICATES} REQUESTS_CA_BUNDLE=${CERTIFICATES}`
const ON_LAPTOP = `${TRUST} https_proxy=${PROXY} MUSTER_CLUSTER=campus UV_PYTHON_DOWNLOADS=never UV_LINK_MODE=copy
export PATH=$PATH:~/bin:/usr/local/bin GIT_{AUTHOR,COMMITTER}_{NAME=Ada,EMAIL=ada@example.org,DATE=2026-01-01T00:00Z}`
/**
 * Each worker installs on its own disk, and Muster's program runs on the oldest Python that it supports. It has the
 * laptop's compiler even if /usr/local has another, because the programs' checksums are compared.
 */
const ON_CLUSTER = `${TRUST} SBATCH_PARTITION=short MUSTER_SCRATCH=/var/tmp MUSTER_PYTHON=~/old/bin/python CC=/usr/bin/cc`
/** Repositories, caches, what installing a package leaves, and the logs of the jobs that a workflow tool submits. */
const ALWAYS_DIFFERS = ['.git', '__pycache__', '.venv', '*.egg-info', 'slurm-*.out']

/**
 * Defines `list`, which prints all of a trial's folder, and `changes`, which compares that with $BEFORE. Only changes
 * count, because the setup writes its own path into some files.
 */
function defineListing({ differs }: Trial): string {
  const names = [...ALWAYS_DIFFERS, ...(differs === undefined ? [] : [differs])].map((name) => `-name '${name}'`)
  const isEnvironment = `-type d -exec test -e {}/pyvenv.cfg -o -e {}/conda-meta ';'`
  const find = `find . '(' ${names.join(' -o ')} -o ${isEnvironment} ')' -prune -o`
  return `list() (cd "$TOP"; { ${find} -type f -exec cksum {} +; ${find} -printf '%y %p %l\\n' -perm -100 -printf 'x %p\\n'; } | sort)
    changes() { diff <(echo "$BEFORE") <(list) | sed -En 's/^> //p; s/^< ([0-9]+ )*/was /p'; }`
}

/** Defines `muster`. On the laptop's side, it runs the command itself. */
function defineMuster(side: 'here' | 'there', { outside, options = '' }: Trial): string {
  if (side === 'here') return 'muster() { shift 2; "$@"; }'
  return `muster() { command muster run ${options} ${outside ? `--allow ${outside}` : ''} "\${@:2}"; }`
}

/** Files in which people keep secrets, and which they list in `.gitignore`. */
const SECRET_FILES = `kaggle.json .Renviron secrets.py config.yaml .env .envrc .npmrc credentials.json local_settings.py
  key.pem token.txt .streamlit/secrets.toml`.split(/\s+/)

const OPTIONS: TestOptions = { tags: ['slurm', 'conda-channel'], timeout: 900_000 }

describe('a job on Slurm gives the result that the laptop gives', OPTIONS, () => {
  const stack = new AsyncDisposableStack()
  let campus: Campus
  const shell = (script: string) => campus.laptop.run(`bash -ec ${quoteShell(`${ON_LAPTOP}\n${script}`)}`)
  function copy(parent: string, name: string): void {
    const input = execFileSync('tar', ['--create', '--mode=u+w', name], { cwd: parent })
    for (const side of ['here', 'there'])
      execFileSync(campus.laptop.shell, ['tar', '--extract', `--one-top-level=${side}`], { input })
  }

  async function compare(parent: string, name: string, trial: Trial): Promise<void> {
    copy(parent, name)
    const refused = `command muster run --yes -- "\${COMMAND[@]}" 2>&1 | grep -q -- --allow`
    const run = `muster run -- "\${COMMAND[@]}"; changes`
    const thrice = (side: 'here' | 'there') =>
      shell(`cd ${side}/${name}; TOP=$PWD; REMOTE=file://$PWD.git; git init -q --bare "$PWD.git"
        ${defineListing(trial)}
        ${defineMuster(side, trial)}
        source laptop.sh >&2; BEFORE=$(list)
        ${side === 'there' && trial.outside ? refused : ''}
        ${run}; echo =====; ${trial.edit}; ${run}; echo =====; "\${COMMAND[@]}"; changes`)
    const expected = await thrice('here')
    expect(await thrice('there')).toBe(expected)
    const [fresh, edited] = expected.split('\n=====\n')
    expect(edited, 'the edit changes the result').not.toBe(fresh)
  }

  beforeAll(async () => {
    // The environments take gigabytes, which must not be in memory.
    vi.stubEnv('TMPDIR', '/var/tmp')
    campus = await startCampus(stack, 'Slurm', true).finally(() => vi.unstubAllEnvs())
    await campus.laptop.install()
    const create = 'micromamba create -qy -c conda-forge'
    await shell(`${create} -p ~/tools uv python=3.11; mkdir bin; ln -s ~/tools/bin/{uv,python3.11} bin
      echo '${ON_CLUSTER}' | ssh campus 'cat >.bashrc; https_proxy=${PROXY} ${create} -p ~/old python=3.6'`)
  }, HOOK_TIMEOUT_MS)
  afterAll(() => keepIfRequested(campus?.laptop).finally(() => stack.disposeAsync()), HOOK_TIMEOUT_MS)

  test.each(Object.entries(OWN_TRIALS))('%s', (name, trial) =>
    compare(join(import.meta.dirname, 'trials'), name, trial),
  )

  describe('trials-6: her folder', { tags: ['outside-data'] }, () => {
    const parent = join(OUTSIDE_DATA, 'trials-6')
    test.each(Object.entries(FOLDER_TRIALS))('%s', (name, trial) => compare(parent, name, trial))

    test('f21: tasks that append to one table fail the run, and can share a folder', async () => {
      copy(parent, 'f21-sweep-appends')
      const sweep = (options: string) => `cd there/f21-*; muster run ${options} --array 1-4%1 -- python3 main.py {}`
      await shell('cd there/f21-*; touch results.csv')
      expect(await shell(`${sweep('')} 2>&1 || echo $?`)).toMatch(/results\.csv.*--shared-folder.*\n3$/s)
      expect(await shell(`${sweep('--shared-folder')}; sort results.csv`)).toBe('1,1\n2,4\n3,9\n4,16')
    })
  })

  test('f24: MLflow continues on either side', { tags: ['outside-data'] }, async () => {
    copy(join(OUTSIDE_DATA, 'trials-6'), 'f24-mlflow')
    const output = await shell(`cd there/f24-*; source laptop.sh >&2; "\${COMMAND[@]}"
      muster run -- "\${COMMAND[@]}"; "\${COMMAND[@]}"; find mlruns -name model.txt | wc -l`)
    expect(output).toBe('logged\nlogged\nlogged\n3')
  })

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

  describe('trials-7', { tags: ['outside-data'] }, () => {
    const parent = join(OUTSIDE_DATA, 'trials-7/folders')
    test.each(Object.entries(PATH_TRIALS))('%s', (name, trial) => compare(parent, name, trial))

    test('f30: a result in the home is named', async () => {
      copy(parent, 'f30-result-in-home')
      expect(await shell('cd there/f30-*; muster run -- python3 main.py 2>&1')).toContain('~/f30-results/fit.csv')
    })
  })

  test('no file with secrets and no variable is sent without a yes, and each answer is remembered', async () => {
    const names = SECRET_FILES.join(' ')
    const output = await shell(`mkdir -p secrets/.streamlit; cd secrets; git init -q; export MODEL=large
      for name in ${names}; do echo "sesame for $name" >$name; echo $name >>.gitignore; done
      echo 'echo \${MODEL:-small} $(grep -rl sesam[e] .)' >job.sh
      muster run -- sh job.sh || echo stopped
      muster run $(printf -- '--without %s ' ${names}) --env MODEL -- sh job.sh
      ssh campus 'grep -rl "sesame for" muster-runs' || true
      muster run --allow config.yaml -- sh job.sh`)
    expect(output).toBe('stopped\nlarge\nlarge ./config.yaml')
  })

  describe('trials-5', { tags: ['outside-data'] }, () => {
    const parent = join(OUTSIDE_DATA, 'trials-5')
    test.each(Object.entries(TRIALS))('%s', (name, trial) => compare(parent, name, trial))

    test("f12: the program that a job builds waits for her yes, and is then hers and the next job's", async () => {
      copy(parent, 'f12-build-then-run')
      const commands = `set +e; source laptop.sh >&2; muster run -- ./sim || echo stopped; set -e
        ./sim; muster run --accept sim -- ./sim; ./sim`
      expect(await shell(`cd there/f12-*; ${commands}`)).toBe('stopped\nold model\nnew model\nnew model')
    })
  })
})
