/** A page follows runs over HTTP while some of its servers still run release 0.6.0. */
import { getRequestListener } from '@hono/node-server'
import { expect, it, onTestFinished } from 'vitest'
import { dialOverHttp } from '../../src/core/client/http-connection.ts'
import * as current from '../../src/index.ts'
import { PEER_TOKENS } from '../cluster/users/users-world.ts'
import { QUIET } from '../integrations/ai/chat-site.ts'
import { next, rest } from '../jobs/output/events.ts'
import { OWN_GLOBALS } from '../node/web/web-world.ts'
import { serve } from '../support/http-server.ts'
import { startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const released: typeof current = await import(buildRelease('0.6.0').module('index.js'))

it.each([
  ['the queue', current, released],
  ['the web server', released, current],
])(
  'shows output and the next run of an id if %s is older',
  async (_, ofWeb, ofQueue) => {
    const worker = await startNode(ofQueue, { ...PEER_TOKENS, enableDefaultQueue: true })
    worker.workflow('report', async (run) => {
      await run.step('write', ({ output }) => output.write('page'))
      return run.waitFor('go')
    })
    const settings = { ...QUIET, ...PEER_TOKENS, enableDefaultQueue: true, peers: [worker.url] }
    const web = await ofWeb.createNode(settings)
    onTestFinished(() => web.stop())
    const authenticate = () => ({ id: 'ada', jobs: ['workflow.report'] })
    const listener = getRequestListener(ofWeb.createHandler(web, { authenticate }), OWN_GLOBALS)
    await web.start()
    const { url } = await serve(listener)
    await using page = await current.connectWith(dialOverHttp('ada'), { url: `${url}/mpreg` })

    const runs = await Promise.all(
      [...'abcde'].map((id) => worker.workflows.start('report', null, { id, user: 'ada' })),
    )
    await web.queues?.isKnown('workflow.report', 60_000)
    const outputs = runs.map(({ id, queue }) => page.job(queue, id).output())
    expect(await Promise.all(outputs.map(next))).toEqual(Array(5).fill('page'))
    const ends = outputs.map(rest)
    const statuses = page.job('workflow.report', runs[0]?.id ?? '').watch({ pastEnd: true })
    // Each end drops the polls of the other runs.
    for (const [at, run] of runs.entries()) {
      await run.signal('go', 1)
      expect(await ends[at]).toEqual(['(completed)'])
    }
    while ((await statuses.next()).value.result !== 1);
    // Release 0.6.0 gives both ends one version, so the next run must be seen while it is open.
    const again = { id: 'a', user: 'ada', signal: 'begin', value: null }
    const second = await worker.workflows.startOrSignal('report', null, again)
    while ((await statuses.next()).value.state === 'completed');
    await second.signal('go', 2)
    while ((await statuses.next()).value.result !== 2);
    await statuses.return?.()
  },
  60_000,
)
