/** Feeds the diagnostic lines of real nodes to the log analysers. */
import { createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { parseDiagnosticLine } from '../../../src/tools/debug/logs/diagnostic-line.ts'
import { createDialOutcomes } from '../../../src/tools/debug/logs/dial-outcomes.ts'

/** Returns a local port on which nothing listens. */
async function closedPort(): Promise<number> {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as { readonly port: number }
  await new Promise((resolve) => server.close(resolve))
  return port
}

/** Returns what a node logs from before its start until `isEnough` returns true. */
async function logOf(
  environment: Record<string, string>,
  settings: SettingsInput,
  isEnough: (lines: readonly string[]) => boolean,
): Promise<string[]> {
  const lines: string[] = []
  const connect = `ws://127.0.0.1:${await closedPort()}`
  const own = {
    host: '127.0.0.1',
    port: 0,
    monitoringEnabled: false,
    gossipInterval: 0.1,
    connect,
    ...settings,
  }
  const node = await createNode(own, {
    environment,
    logSink: (line) => void lines.push(...line.trimEnd().split('\n')),
  })
  try {
    await node.start()
    await waitUntil('the log has what is looked for', () => isEnough(lines))
    return lines
  } finally {
    await node.stop()
  }
}

const having =
  (text: string, times = 1) =>
  (lines: readonly string[]) =>
    lines.filter((line) => line.includes(text)).length >= times
const atOnce = () => true

const diagnosed = (lines: readonly string[]) =>
  lines.flatMap((line) => parseDiagnosticLine(line) ?? [])

describe('diagnostic lines', { concurrent: true }, () => {
  it('show why a seed is unreachable', async () => {
    const lines = diagnosed(
      await logOf(
        { MPREG_DEBUG_PEER_DIAL: '1' },
        {},
        having('outcome=failure context=startup_connect'),
      ),
    )
    const connections = lines
      .filter(({ channel }) => channel === 'CONN')
      .map(({ words }) => words[0])
    expect(connections).toEqual(expect.arrayContaining(['connect_start', 'connect_failure']))
    const dials = lines
      .filter(({ fields }) => fields.get('context') === 'startup_connect')
      .map(({ fields }) => fields.get('outcome'))
    expect(dials.slice(0, 2)).toEqual(['attempt', 'failure'])
    const outcomes = createDialOutcomes()
    for (const line of lines) outcomes.add(line)
    const report = outcomes.report()
    expect(report.failure_classes).toEqual({ connect_refused: report.connect_failures })
  })

  it('come from the discovery loop once a second, and only if they are enabled', async () => {
    const lines = diagnosed(
      await logOf({ MPREG_DEBUG_DISCOVERY_LOOP: '1' }, {}, having('[DIAG_DISCOVERY_LOOP]', 3)),
    )
    const times = lines
      .filter(({ channel }) => channel === 'DISCOVERY_LOOP')
      .map(({ at }) => Date.parse(at))
    for (const [index, time] of times.slice(1).entries())
      expect(time - (times[index] ?? 0)).toBeGreaterThanOrEqual(999)
    expect((await logOf({}, {}, atOnce)).filter((line) => line.includes('[DIAG_'))).toEqual([])
  })

  it('are enabled by an environment variable set to a word such as "yes", or by a debug scope', async () => {
    const channels = async (...how: Parameters<typeof logOf>) =>
      [...new Set(diagnosed(await logOf(...how)).map(({ channel }) => channel))].sort()
    const [yes, zero, scope] = await Promise.all([
      channels({ MPREG_DEBUG_PEER_DIAL: ' Yes ' }, {}, having('[DIAG_CONN]')),
      channels({ MPREG_DEBUG_PEER_DIAL: '0' }, {}, atOnce),
      // No debug scope enables the lines about individual connections.
      channels({}, { logDebugScopes: ['peer_dial'] }, having('outcome=failure')),
    ])
    expect({ yes, zero, scope }).toEqual({
      yes: ['CONN', 'PEER_DIAL'],
      zero: [],
      scope: ['PEER_DIAL'],
    })
  })
})
