import { expect } from 'vitest'
import type { Steps } from '../../scenario/step-runner.ts'
import type { ClusterRig } from './cluster-rig.ts'
import { expectUndisturbed, HOME, loseInstanceAndVolume, OTHER, readWorkload } from './losses.ts'

/** A second cluster in the other cloud, and the end of both. */
export const STEPS: Steps<ClusterRig> = {
  'lose-second-gateway': {
    title: 'a gateway without a coordinator gets its keys back',
    after: ['long-job'],
    async run(rig) {
      const { laptop } = rig
      const workload = await readWorkload(rig)
      // A cluster of its own, because a home that spans clouds needs an NFS server, which this site cannot run.
      await laptop.run(`muster up annex --cloud ${OTHER} --yes`)
      const peer = async () => /"peer": ?"(\w+)"/.exec(await laptop.run(`muster cloud show ${OTHER} --json`))?.[1]
      const before = await peer()
      expect(before).toBeDefined()
      await loseInstanceAndVolume(rig, OTHER)
      await laptop.run('muster up annex --yes')
      expect(await peer()).toBe(before)
      await expectUndisturbed(rig, workload)
    },
  },

  'linked-down': {
    title: 'a linked computer takes everything down',
    after: ['lose-second-gateway'],
    async run(rig) {
      const { site, laptop } = rig
      const tablet = await rig.computer('tablet')
      await laptop.run('ssh lab scancel --me; muster device export access.json')
      await tablet.run(`muster device import ${laptop.home}/access.json; muster down --all --yes`)
      const left = (await site.inventory()).filter((line) => /^(instance|volume) /.test(line))
      expect(left).toEqual([HOME, OTHER].map((cloud) => expect.stringContaining(`volume ${cloud}/`)))
    },
  },
}
