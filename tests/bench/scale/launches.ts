import { DEFAULT_LIMITS, launchRateFor } from '@muster/cloud-agent/lifecycle/limits.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { createEc2Client } from '@muster/clouds/drivers/ec2/ec2-client.ts'
import { createEc2Cloud } from '@muster/clouds/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS } from '@muster/clouds/drivers/ec2/ec2-settings.ts'
import type { CloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { WORKER_CEILING } from '@muster/clusters/definition/cluster-size.ts'
import { createRateLimit } from '@muster/runtime/async/token-bucket.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { EC2_IMAGE } from '../../clouds/fakes/ec2-images.ts'
import { EC2_KEY, EC2_TYPE, startEc2Server } from '../../clouds/fakes/ec2-server.ts'
import { startAgentHere } from '../cloud-agent/agent-here.ts'
import type { Benchmark } from '../report.ts'

const TARGET_SECONDS = 300
/** The assumed duration of a `RunInstances` request. */
const LATENCY_MS = 1500
const RAISED_RATE = 4
const THROTTLED = '<Response><Errors><Error><Code>RequestLimitExceeded</Code></Error></Errors></Response>'

/** Times the requests for a whole cluster, in virtual time. */
export const scaleLaunches: Benchmark = {
  name: 'scale-launches',
  title: "Launching all workers under EC2's rate limits, in virtual time",
  missing: () => undefined,
  async run({ members = WORKER_CEILING }) {
    const [standard, raised] = [await timeLaunches(members), await timeLaunches(members, RAISED_RATE)]
    return {
      name: scaleLaunches.name,
      title: scaleLaunches.title,
      rows: [
        { what: 'default limits', numbers: standard },
        { what: `RunInstances raised to ${RAISED_RATE} a second`, numbers: raised },
      ],
      targets: [
        {
          goal: `${members} launches are requested within ${TARGET_SECONDS} s under the default limits`,
          measured: standard.seconds,
          isMet: standard.seconds <= TARGET_SECONDS,
        },
      ],
      notes: [
        "real: the reconciler, its journal and the EC2 driver. Simulated: time, EC2's API, and the head's request for all workers",
        'EC2 allows 5 RunInstances requests at once and then 2 a second, and each machine needs one for its own join token',
      ],
    }
  },
}

/**
 * Launches workers in an account with EC2's token buckets.
 *
 * @param launchesPerSecond - the account's limit, if it was raised
 * @see https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
 */
export async function timeLaunches(workers: number, launchesPerSecond?: number) {
  await using stack = new AsyncDisposableStack()
  const server = stack.adopt(await startEc2Server(), (started) => started.close())
  const clock = createVirtualClock()
  const mayRequest = createRateLimit(clock, { burst: 5, perSecond: launchesPerSecond ?? 2 })
  const mayLaunch = createRateLimit(clock, { burst: 1000, perSecond: 2 })
  const mayRead = createRateLimit(clock, { burst: 100, perSecond: 20 })
  let throttled = 0
  const http: CloudHttp = async ({ method, headers = {}, body = '', signal }) => {
    const isLaunch = new URLSearchParams(body).get('Action') === 'RunInstances'
    if (!(isLaunch ? mayRequest() && mayLaunch() : mayRead())) {
      throttled += 1
      return { status: 503, headers: {}, text: THROTTLED }
    }
    const { status, text } = server.respond({ method, target: '/', headers, body })
    if (isLaunch) await clock.sleep(LATENCY_MS, signal)
    return { status, headers: {}, text }
  }
  const region = 'eu-west-1'
  const settings = decodeSettings(EC2_FIELDS, {
    region,
    flavors: EC2_TYPE,
    subnet: 'subnet-1',
    security_groups: 'sg-1',
  })
  const credentials = { accessKeyId: EC2_KEY.id, secretAccessKey: EC2_KEY.secret }
  const client = await createEc2Client({ region, endpoint: undefined, credentials, launchesPerSecond }, http, clock)
  const [order, limits] = [
    { flavor: EC2_TYPE, image: EC2_IMAGE },
    { ...DEFAULT_LIMITS, ...launchRateFor(workers) },
  ]
  const agent = stack.use(await startAgentHere(createEc2Cloud(client, settings, clock), clock, order, limits))
  while (server.machines().length < workers && clock.monotonic() < 3_600_000) {
    agent.desired(workers)
    await clock.advance(1000)
  }
  return { launched: server.machines().length, seconds: clock.monotonic() / 1000, throttled }
}
