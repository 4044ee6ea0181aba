import { afterEach, describe, expect, it, vi } from 'vitest'
import type { MonitorClient } from '../monitoring/client.ts'
import { Console } from './console.ts'

const ANSWERS: Readonly<Record<string, object>> = {
  '/mgmt/v1/nodes': { nodes: [{ name: 'web-1', cluster_id: 'eu', status: 'healthy' }] },
  '/mgmt/v1/actions': {
    actions: [
      {
        subject: 'queue',
        name: 'move',
        input: {
          required: ['to'],
          properties: { to: { type: 'string', description: 'The other' } },
        },
      },
    ],
  },
  '/mgmt/v1/nodes/web-1': { node: { name: 'web-1', status: 'unavailable', links: [] } },
}

function terminal() {
  const written: string[] = []
  const paged: string[] = []
  const client = {
    with: () => client,
    getJson: async (path: string) => {
      const body = ANSWERS[path] ?? {}
      return { url: path, status: 200, text: JSON.stringify(body), body, latencyMs: 1 }
    },
  }
  const console = new Console({
    client: client as unknown as MonitorClient,
    format: 'table',
    mode: 'exec',
    isSure: false,
    write: (text) => written.push(text),
    writePaged: (text) => paged.push(text),
  })
  return { console, written, paged }
}

afterEach(() => vi.restoreAllMocks())

describe('the console in a terminal', () => {
  it('sends one-off output to the pager, but never watched output', async () => {
    vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    const { console, paged, written } = terminal()
    expect(await console.run('show nodes')).toBe(0)
    expect([paged.length, written.length]).toEqual([1, 0])
    expect(await console.run('watch nodes every 1 times 1')).toBe(0)
    expect([paged.length, written.length]).toEqual([1, 1])
  })

  it('filters the fields of a single object as lines', async () => {
    const { console, paged } = terminal()
    expect(await console.run('show node web-1 | include status')).toBe(0)
    expect(paged).toEqual(['node.status=unavailable\n'])
  })

  it('reports the missing arguments of an action before contacting the node', async () => {
    const errors = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    expect(await terminal().console.run('config queue mails move')).toBe(2)
    expect(errors.mock.calls.join('')).toContain('needs to=VALUE: The other.')
  })
})
