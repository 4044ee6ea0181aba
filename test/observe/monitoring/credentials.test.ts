/** No error, log line or answer of the monitoring service shows a credential. */
import { createServer } from 'node:http'
import { describe, expect, it } from 'vitest'
import { realClock } from '../../../src/core/base/index.ts'
import { createLog } from '../../../src/core/telemetry/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { connected, listen, post, startNode } from '../../node/web/web-world.ts'

const TOKEN = '0123456789abcdef0123456789abcdef'
const failure = (promise: Promise<unknown>) => promise.then(() => 'no error', String)

describe('a credential', () => {
  it('in a wrong option or setting is not in the error', async () => {
    const client = await connected((await startNode()).url)
    class Pool {
      readonly idleCount = 0
      readonly password = 'hunter2'
      query() {}
    }
    const wrongPool = await failure(client.send('jobs', 1, { transaction: new Pool() as never }))
    expect(wrongPool).toMatch(/not a pool, got an instance of Pool$/)
    expect(await failure(connected({ url: 'ws://a:1', authToken: 4711 as never }))).toMatch(
      /got a number$/,
    )
    expect(await failure(createNode({ peers: 'http://shop:hunter2@db/' }))).toContain(
      '"http://***@db/"',
    )
  })

  it('in the URL of a peer is not in answers or the audit log', async () => {
    const host = await listen(createServer((_, response) => response.writeHead(500).end()))
    const url = `ws://shop:hunter2@${host}/?access_token=hunter2`
    const monitored = { monitoringEnabled: true, monitoringToken: TOKEN, mgmtEnabled: true }
    const { monitoringUrl } = await startNode({ ...monitored, name: 'oak', peers: [url] })
    const headers = { authorization: `Bearer ${TOKEN}` }
    const answers = [await post(`${monitoringUrl}/mgmt/v1/node/oak/dial`, { url }, headers)]
    for (const path of ['/diagnosis', '/mgmt/v1/nodes/oak', '/mgmt/v1/audit'])
      answers.push(await fetch(`${monitoringUrl}${path}`, { headers }))
    for (const answer of answers) {
      const text = await answer.text()
      expect(text).toContain(host)
      expect(text).not.toContain('hunter2')
    }
  })

  it.each(['text', 'json'] as const)(
    'is not in a %s log line, nor is a change of direction',
    (format) => {
      const lines: string[] = []
      const sink = (line: string) => void lines.push(line)
      const log = createLog({ clock: realClock, level: 'INFO', debugScopes: [], sink, format }).root
      log.error('ws://a/?token=hunter2 \u202e', new Error('postgres://shop:hunter2@db/shop'))
      expect(lines.join()).toContain('ws://a/?token=*** \\u202e')
      expect(lines.join()).not.toContain('hunter2')
    },
  )
})
