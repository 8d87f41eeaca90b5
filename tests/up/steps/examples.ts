import { join } from 'node:path'
import { expect } from 'vitest'
import { CLOUDS } from '../../clouds/lxd/networks.ts'
import { MIRROR_ADDRESS } from '../../image/recipe.ts'
import { equip, REAL_WORK, runIn, type Target } from '../../real-work/cases.ts'
import { MIRRORS, startServers } from '../../real-work/servers.ts'
import { GUIDE_COMMANDS } from '../../real-work/workflow-guide.ts'
import type { Step, Steps } from '../../scenario/step-runner.ts'
import { editDefinition } from '../edit-definition.ts'
import type { Laptop } from '../laptop.ts'
import { type ClusterRig, ssh, waitFor } from './cluster-rig.ts'

/** What only Muster's own clusters promise. */
const MORE_WORK: Steps<Target> = {
  'srun-mpi': {
    title: "srun starts the environment's MPI too, with several ranks on each worker",
    async run(target) {
      // The task prolog must supply the variable, as it does for a plain srun.
      const command = `muster run --nodes 2 --cpus 2 -- sh -c 'make && env -u PMIX_MCA_psec srun ./pi && rm pi'`
      const { stdout, stderr } = await runIn(target, 'examples/mpi', command)
      expect(stdout.match(/^rank \d of 4 /gm)).toHaveLength(4)
      expect(stderr).not.toContain('PMIx')
      expect(stderr).toContain('of 4 CPUs busy')
    },
  },

  mpirun: {
    title: 'on one worker, mpirun starts a rank for each CPU',
    async run(target) {
      const { stdout } = await runIn(target, 'examples/mpi', 'muster run --cpus 2 -- make run')
      expect(stdout.match(/^rank \d of 2 /gm)).toHaveLength(2)
    },
  },

  activate: {
    title: "one command gives the folder's environment to a plain batch job",
    after: ['sweep'],
    async run(target) {
      const script = `#!/bin/bash\nsource ~/muster-runs/activate sweep\npython -c "import uncertainties as u; print(u.ufloat(2, 1) * 2)"`
      const submit = `echo '${script}' | ssh lab 'sbatch --wait --output=log; cat log'`
      expect((await runIn(target, '.', submit)).stdout).toContain('4.0+/-2.0')
    },
  },

  r: {
    title: 'R comes from conda',
    async run(target) {
      const commands = `echo 'dependencies: [r-base]' > environment.yml
      muster run -- Rscript -e 'cat(round(coef(lm(dist ~ speed, cars))[[2]], 2))'`
      expect((await runIn(target, 'statistics', commands)).stdout).toBe('3.93')
    },
  },
}

const NEEDS = ['conda-channel', 'registry'] as const

function onCluster({ title, after = ['setup'], run }: Step<Target>): Step<ClusterRig> {
  return {
    title,
    needs: NEEDS,
    after: after.map((name) => `example-${name}`),
    run: ({ laptop, site }) => run({ laptop, mirror: site.mirror, host: 'lab', options: '--cluster lab' }),
  }
}

/** Edits the workers' idle timeout in the definition. Undefined restores the default. */
function setIdleSeconds({ home }: Laptop, seconds: number | undefined): void {
  editDefinition(join(home, 'lab.yaml'), ['services', 1, 'idleSeconds'], seconds)
}

/** By default, one worker would stay for a quarter of an hour after the last `muster run`. */
async function scaleToZero(rig: ClusterRig): Promise<void> {
  const { laptop } = rig
  setIdleSeconds(laptop, 10)
  await laptop.run('muster up --yes')
  await ssh(rig, 'lab', waitFor('! scontrol --oneliner show nodes | grep -q "SlurmdStartTime=[0-9]"'))
  setIdleSeconds(laptop, undefined)
  await laptop.run('muster up --yes')
}

/** The examples as their README prints them, containers and S3. */
export const STEPS: Steps<ClusterRig> = {
  'example-setup': {
    title: "the site's mirrors are added to the running cluster, and the workers' firewalls are opened for MPI",
    needs: NEEDS,
    after: ['up'],
    async run({ stack, site, laptop }) {
      await startServers(stack, site.host, site.mirror)
      await equip(laptop)
      // Both workers must last until the MPI examples, because a new one would have its firewall closed.
      setIdleSeconds(laptop, 3600)
      await laptop.run(`echo 'mirrors: ${JSON.stringify(MIRRORS)}' >> lab.yaml; muster up --max-workers 2 --yes`)
      // docs/reference/distributions.md leaves this to the owner.
      await laptop.run(`ssh lab srun --nodes=2 sudo firewall-trust ${CLOUDS[0].subnet}.0/24`)
    },
  },
  ...Object.fromEntries(
    Object.entries({ ...REAL_WORK, ...MORE_WORK }).map(([name, step]) => [`example-${name}`, onCluster(step)]),
  ),
  'example-workflows': {
    title: "the workflow guide's commands work from zero workers, and a job has Apptainer and ssh",
    needs: NEEDS,
    after: ['example-setup'],
    async run(rig) {
      await scaleToZero(rig)
      const [install, snakemake, ...others] = GUIDE_COMMANDS
      const script = [
        `export PIP_NO_INDEX=1 PIP_FIND_LINKS=http://${MIRROR_ADDRESS}/wheels/ PIP_TRUSTED_HOST=${MIRROR_ADDRESS}`,
        'mkdir flows; cd flows',
        install,
        snakemake,
        // The image's firewall would keep Dask's scheduler and workers apart.
        `for start in '' 'srun --nodes=2'; do $start sudo firewall-trust ${CLOUDS[0].subnet}.0/24 >&2; done`,
        ...others,
      ]
      expect(await ssh(rig, 'lab', script.join('\n'))).toMatch(/^42\n285\n\[8, 9\]$/m)
      const image = `${MIRRORS.registry.replace('http', 'docker')}/library/busybox`
      expect(await ssh(rig, 'lab', `srun apptainer exec --unsquash --no-https ${image} cat /etc/os-release`)).toBe(
        'ID=busybox',
      )
      expect(await ssh(rig, 'lab', 'ssh -o BatchMode=yes "$(srun hostname)" hostname')).toMatch(/^worker-/)
    },
  },
}
