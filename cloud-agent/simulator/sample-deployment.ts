import type { Deployment } from '../src/deployments/open-deployment.ts'

/** An opened deployment to the cloud `here`. It has no services by default. */
export function sampleDeployment(change: Partial<Deployment>): Deployment {
  return {
    cluster: 'clu_1',
    name: 'farm',
    owner: 'acc_1',
    login: 'alice',
    groups: [],
    coordinator: '',
    digest: '',
    signedAt: 0,
    revision: 1,
    isTerminating: false,
    definition: { services: [], clouds: [] },
    definitionVersion: 1,
    signedDefinition: '',
    document: '',
    cloud: 'here',
    machines: [],
    drained: [],
    deleteData: [],
    deleteDataAtEnd: false,
    stopped: [],
    restarts: [],
    toReplace: [],
    isPaused: false,
    evacuatingClouds: [],
    bundle: undefined,
    ...change,
  }
}
