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

/** MPI across workers that Muster has launched. `real-work` runs the other examples, which need nothing of ours. */
const MPI: Steps<Target> = {
  ...Object.fromEntries(Object.entries(REAL_WORK).filter(([name]) => name === 'mpi')),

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
}

const NEEDS = ['conda-channel', 'registry'] as const

function onCluster({ title, run }: Step<Target>): Step<ClusterRig> {
  return {
    title,
    needs: NEEDS,
    after: ['example-workflows'],
    run: ({ laptop, site }) => run({ laptop, mirror: site.mirror, host: 'lab', options: '--cluster lab' }),
  }
}

/** Edits the workers' idle timeout in the definition. */
function setIdleSeconds({ home }: Laptop, seconds: number): void {
  editDefinition(join(home, 'lab.yaml'), ['services', 1, 'idleSeconds'], seconds)
}

/** The workflow guide and the MPI example, as they are printed. */
export const STEPS: Steps<ClusterRig> = {
  'example-setup': {
    title: "the site's mirrors are added to the running cluster, which scales to zero",
    needs: NEEDS,
    after: ['up'],
    async run(rig) {
      const { stack, site, laptop } = rig
      await startServers(stack, site.host, site.mirror)
      await equip(laptop)
      // By default, one worker would stay for a quarter of an hour after the last `muster run`.
      setIdleSeconds(laptop, 10)
      await laptop.run(`echo 'mirrors: ${JSON.stringify(MIRRORS)}' >> lab.yaml; muster up --max-workers 2 --yes`)
      await ssh(rig, 'lab', waitFor('! scontrol --oneliner show nodes | grep -q "SlurmdStartTime=[0-9]"'))
      // The next two workers must last until the MPI examples, because a new one would have its firewall closed.
      setIdleSeconds(laptop, 3600)
      await laptop.run('muster up --yes')
    },
  },

  'example-workflows': {
    title: "the workflow guide's commands work from zero workers, and a job has Apptainer and ssh",
    needs: NEEDS,
    after: ['example-setup'],
    async run(rig) {
      const [install, snakemake, ...others] = GUIDE_COMMANDS
      const script = [
        `export PIP_NO_INDEX=1 PIP_FIND_LINKS=http://${MIRROR_ADDRESS}/wheels/ PIP_TRUSTED_HOST=${MIRROR_ADDRESS}`,
        'mkdir flows; cd flows',
        install,
        snakemake,
        // The image's firewall would keep Dask's and MPI's processes apart. docs/reference/distributions.md leaves this to the owner.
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

  ...Object.fromEntries(Object.entries(MPI).map(([name, step]) => [`example-${name}`, onCluster(step)])),
}
