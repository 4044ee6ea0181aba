import { describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { startMpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'evidence-token'
const authorized = { headers: { authorization: `Bearer ${TOKEN}` } }

async function monitored(
  settings: object = {},
  logSink: (line: string) => void = () => {},
): Promise<Node> {
  const node = await createNode(
    { port: 0, monitoringPort: 0, monitoringToken: TOKEN, ...settings },
    { logSink },
  )
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

async function refusal(response: Response): Promise<{ status: number; message: string }> {
  const { message } = (await response.json()) as { message: string }
  return { status: response.status, message }
}

interface CpuProfile {
  readonly nodes: readonly {
    readonly id: number
    readonly callFrame: { readonly functionName: string; readonly url: string }
  }[]
  readonly samples: readonly number[]
  readonly startTime: number
  readonly endTime: number
}

function countSheepBusily(): number {
  let sheep = 0
  for (let jump = 0; jump < 5_000_000; jump++) sheep = (sheep * 31 + jump) % 1_000_003
  return sheep
}

describe('a CPU profile over HTTP', () => {
  it('names the function that keeps the process busy', async () => {
    let onBegun = (): void => {}
    const begun = new Promise<void>((resolve) => {
      onBegun = resolve
    })
    const node = await monitored({}, (line) => {
      if (line.includes('processor profile of 1 s begins')) onBegun()
    })
    node.register('sheep', countSheepBusily)
    let isOver = false
    const answering = fetch(`${node.monitoringUrl}/debug/profile?seconds=1`, authorized).finally(
      () => {
        isOver = true
      },
    )
    // Calls start only after profiling has begun, because the profiler cannot distinguish a
    // function that is already inlined from its caller.
    await begun
    while (!isOver) {
      await node.call('sheep')
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
    const response = await answering
    expect(response.status).toBe(200)
    const profile = (await response.json()) as CpuProfile
    expect(profile.endTime - profile.startTime).toBeGreaterThan(500_000)
    const called = new Map(profile.nodes.map(({ callFrame, id }) => [id, callFrame.functionName]))
    const names = profile.samples.map((id) => called.get(id) as string)
    // The process is idle between the calls.
    const busy = names.filter((name) => !['(idle)', '(program)'].includes(name))
    const sheep = busy.filter((name) => name === 'countSheepBusily')
    expect(sheep.length / busy.length, 'most of the time is spent there').toBeGreaterThan(0.3)
  })

  it('is taken one at a time, and a client that disconnects frees the slot', async () => {
    const node = await monitored()
    const hangUp = new AbortController()
    const url = `${node.monitoringUrl}/debug/profile?seconds=60`
    const first = fetch(url, { ...authorized, signal: hangUp.signal }).catch(
      (error: unknown) => error,
    )
    const second = await expectSoon(async () => {
      const told = await refusal(
        await fetch(`${node.monitoringUrl}/debug/heap`, { ...authorized, method: 'GET' }),
      )
      return told.status === 409 ? told : undefined
    })
    expect(second.message).toMatch(
      /^a profile of 60 s began \d+ s ago, and only one is taken at a time; try again later$/,
    )
    hangUp.abort()
    await first
    await expectSoon(async () => {
      const { status } = await fetch(`${node.monitoringUrl}/debug/profile?seconds=1`, authorized)
      return status === 200 ? true : undefined
    })
  })

  it('has a limited duration', async () => {
    const { monitoringUrl } = await monitored()
    for (const seconds of ['0', '61', '-1', 'long']) {
      const { message, status } = await refusal(
        await fetch(`${monitoringUrl}/debug/profile?seconds=${seconds}`, authorized),
      )
      expect(status).toBe(400)
      expect(message).toBe(
        `Invalid parameter: seconds must be a whole number from 1 to 60, not "${seconds}"`,
      )
    }
  })
})

describe('a heap snapshot over HTTP', () => {
  it('is in the format that DevTools reads', async () => {
    // The node runs in its own process, because the heap of this one holds everything that earlier
    // tests have loaded.
    const ports = ['--port', '0', '--monitoring-port', '0']
    const server = startMpreg(['server', 'start', ...ports, '--monitoring-token', TOKEN])
    onTestFinished(() => void server.process.kill('SIGKILL'))
    const [monitoringUrl] = await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\s)/)
    const response = await fetch(`${monitoringUrl}/debug/heap`, authorized)
    expect(response.status).toBe(200)
    // Decoding the snapshot into one string would double the time.
    const snapshot = Buffer.from(await response.arrayBuffer())
    expect(snapshot.toString('latin1', 0, 100)).toMatch(/^\{"snapshot":\{"meta":\{"node_fields":\[/)
    expect(snapshot.toString('latin1', snapshot.length - 100).trimEnd()).toMatch(/\}$/)
  })
})

describe('CPU profiles and heap snapshots', () => {
  it('require the token, even on loopback and if token checks are turned off', async () => {
    for (const settings of [{}, { monitoringRequireToken: false }]) {
      const { monitoringUrl } = await monitored(settings)
      for (const path of ['/debug/profile', '/debug/heap']) {
        const { message, status } = await refusal(await fetch(`${monitoringUrl}${path}`))
        expect(status).toBe(401)
        expect(message).toContain('it exposes the memory of the process')
      }
      expect((await fetch(`${monitoringUrl}/health`)).status).toBe(200)
    }
  })

  it('are never served by a node without a token', async () => {
    const { monitoringUrl } = await monitored({
      monitoringToken: null,
      monitoringRequireToken: false,
    })
    const { message, status } = await refusal(
      await fetch(`${monitoringUrl}/debug/heap`, authorized),
    )
    expect(status).toBe(403)
    expect(message).toMatch(/the node has none: set monitoring_token \(/)
  })
})

/** Polls until the callback returns a value. */
async function expectSoon<T>(look: () => Promise<T | undefined>): Promise<T> {
  const deadline = performance.now() + 60_000
  for (;;) {
    const found = await look()
    if (found !== undefined) return found
    if (performance.now() > deadline)
      throw new Error('what was expected did not come about in 60 s')
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}
