import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { createEc2Client } from '@muster/clouds/drivers/ec2/ec2-client.ts'
import { createEc2Cloud } from '@muster/clouds/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS } from '@muster/clouds/drivers/ec2/ec2-settings.ts'
import { createOpenstackCloud } from '@muster/clouds/drivers/openstack/openstack-cloud.ts'
import { credentialsFrom } from '@muster/clouds/drivers/openstack/openstack-credentials.ts'
import { OPENSTACK_FIELDS } from '@muster/clouds/drivers/openstack/openstack-settings.ts'
import { type CloudHttp, type CloudRequest, createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { EC2_IMAGE } from '../../clouds/fakes/ec2-images.ts'
import { EC2_KEY, EC2_TYPE, startEc2Server } from '../../clouds/fakes/ec2-server.ts'
import { OPENSTACK_FLAVOR, OPENSTACK_IMAGE } from '../../clouds/fakes/openstack-compute.ts'
import { OPENSTACK_CREDENTIAL, startOpenstackServer } from '../../clouds/fakes/openstack-server.ts'
import type { Order } from './agent-here.ts'

/** A cloud with a local fake API that counts its requests. */
export interface CountedCloud extends AsyncDisposable {
  readonly name: string
  readonly cloud: Cloud
  readonly order: Order
  requests(): number
  /** Number of requests in flight. */
  open(): number
}

/** All clouds that have a local fake and a rate-limited API. */
export const COUNTED_CLOUDS: readonly (() => Promise<CountedCloud>)[] = [openEc2, openOpenstack]

async function openEc2(): Promise<CountedCloud> {
  const server = await startEc2Server()
  // The fake starts each listing with an empty page. EC2 may do that, but rarely does.
  const counter = countRequests(({ body = '' }) => !body.includes('NextToken=page-0'))
  const text = `region = eu-west-1\nflavors = ${EC2_TYPE} 0.0208\nsubnet = subnet-1\nsecurity_groups = sg-1`
  const settings = decodeConfigText(text, 'ec2.conf', EC2_FIELDS)
  const credentials = { accessKeyId: EC2_KEY.id, secretAccessKey: EC2_KEY.secret }
  const access = { region: settings.region, endpoint: server.url, credentials }
  const cloud = createEc2Cloud(await createEc2Client(access, counter.http, systemClock), settings, systemClock)
  const order = { flavor: EC2_TYPE, image: EC2_IMAGE }
  return { name: 'EC2', cloud, order, ...counter, [Symbol.asyncDispose]: server.close }
}

async function openOpenstack(): Promise<CountedCloud> {
  const server = await startOpenstackServer()
  const counter = countRequests()
  const variables = {
    OS_AUTH_URL: `${server.url}/identity`,
    OS_APPLICATION_CREDENTIAL_ID: OPENSTACK_CREDENTIAL.id,
    OS_APPLICATION_CREDENTIAL_SECRET: OPENSTACK_CREDENTIAL.secret,
  }
  const settings = decodeConfigText('', 'openstack.conf', OPENSTACK_FIELDS)
  const cloud = createOpenstackCloud(credentialsFrom(variables, 'the benchmark'), settings, counter.http)
  const order = { flavor: OPENSTACK_FLAVOR, image: OPENSTACK_IMAGE }
  return { name: 'OpenStack', cloud, order, ...counter, [Symbol.asyncDispose]: server.close }
}

function countRequests(isCounted: (request: CloudRequest) => boolean = () => true) {
  const send = createCloudHttp({ clock: systemClock })
  let [requests, open] = [0, 0]
  const http: CloudHttp = async (request) => {
    if (isCounted(request)) requests += 1
    open += 1
    try {
      return await send(request)
    } finally {
      open -= 1
    }
  }
  return { http, requests: () => requests, open: () => open }
}
