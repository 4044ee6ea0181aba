/**
 * Runs generated applications without a node and beside one, and compares the bytes of their
 * answers and everything that their functions have seen. `SWEEP_SHARE=50` runs 50 times as many.
 */
import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { beforeAll, expect, it, vi } from 'vitest'
import { startMonitored } from '../../support/monitored-node.ts'
import { collectRows } from '../../support/observed-table.ts'
import { share } from '../../support/sweeps.ts'
import { type Application, applications, MOUNT, patternOf } from './applications.ts'
import { FRAMEWORKS, type Note, performer } from './frameworks.ts'

/** No function of an application waits for more than one turn of the event loop. */
const TURNS_MAX = 60

let seen: unknown[] = []

// Some generated applications answer twice. Whatever that causes must be the same too.
beforeAll(() => {
  // The default error page of Express shows a stack, which has the frames of the node's wrappers.
  Error.stackTraceLimit = 0
  vi.spyOn(console, 'error').mockImplementation(() => {})
  const events = ['uncaughtException', 'unhandledRejection', 'warning']
  const earlier = events.map((event) => [event, process.listeners(event as 'warning')] as const)
  for (const event of events)
    process.removeAllListeners(event).on(event, (error) => seen.push([event, String(error)]))
  return () => {
    for (const [event, listeners] of earlier) {
      process.removeAllListeners(event)
      for (const listener of listeners) process.on(event, listener)
    }
  }
})

/** The order is left out, because a listener makes `_eventsCount` an own member of its emitter. */
function shapeOf(object: object) {
  const members: string[] = []
  for (const name in object) members.push(name)
  return {
    members: members.sort().join(),
    symbols: Object.getOwnPropertySymbols(object).map(String),
  }
}

const note: Note = (place, response, ofFramework) => {
  const { headersSent, statusCode } = response
  const methods = [response.write, response.end].map(({ length, name }) => `${name}/${length}`)
  const shapes = [shapeOf(response), shapeOf(response.req)]
  const headers = response.getHeaders()
  seen.push({ place, statusCode, headersSent, headers, methods, shapes, ...ofFramework })
}

async function ask(server: Server, line: string): Promise<void> {
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  let answer = ''
  socket.on('data', (bytes) => (answer += bytes)).on('error', () => {})
  const closed = new Promise((resolve) => socket.on('close', resolve))
  const body = line.startsWith('POST') ? '{"a":1}' : ''
  const headers = `Host: a\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`
  socket.write(`${line} HTTP/1.1\r\n${headers}\r\n\r\n${body}`)
  const [request] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  const { socket: ofServer } = request
  for (let turns = 0; turns < TURNS_MAX; turns++) await turn()
  ofServer.destroy()
  await closed
  seen.push({ line, answer: answer.replace(/^Date: .*/gm, '') })
}

async function observe(server: Server, { routes }: Application): Promise<unknown[]> {
  seen = []
  await once(server.listen(0, '127.0.0.1'), 'listening')
  for (const [index, { isMounted, method }] of routes.entries())
    await ask(server, `${method} ${isMounted ? '/shops/a' : ''}/r${index}/7`)
  for (const line of ['GET /nothing', 'GET /shops/a/nothing', 'HEAD /r0/7', 'GET /r0/%E0'])
    await ask(server, line)
  await once(server.close(), 'close')
  return seen
}

it.each(Object.entries(FRAMEWORKS))(
  'an application on %s cannot tell that it is measured',
  async (_name, create) => {
    const names = new Set<string>()
    const errors = new Set<string>()
    const comparison = fc.property(applications, async (application) => {
      const run = async () => observe(await create(application, performer(note)), application)
      const alone = await run()
      const { node } = await startMonitored()
      try {
        const rows = collectRows(node)
        expect(await run()).toEqual(alone)
        for (const { errors: kinds = {}, name } of rows('route')) {
          names.add(name)
          for (const { example } of Object.values(kinds)) errors.add(example)
        }
      } finally {
        await node.stop()
      }
    })
    // The seed is fixed, because the last assertions name routes of its applications.
    await fc.assert(comparison, { seed: 1, numRuns: share(40), endOnFailure: true })
    // The comparison would also pass if nothing were measured.
    expect(names).toContain(`GET ${patternOf(0)}`)
    expect(names).toContain(`POST ${MOUNT}${patternOf(1)}`)
    expect(errors).toContain('HTTP 500: Error: route 1 failed')
  },
  share(300_000),
)
