import { describe, expect, it } from 'vitest'
import type { SourceConfig } from '../source-config.ts'
import { kubernetesSource } from './kubernetes.ts'

async function urlsIn(ports: Record<string, number>, conditions = {}): Promise<string[]> {
  const slice = {
    ports: Object.entries(ports).map(([name, port]) => ({ name, port })),
    endpoints: [{ addresses: ['10.0.0.1'], conditions }],
  }
  const source = kubernetesSource({ protocol: 'kubernetes', host: 'api.test' } as SourceConfig, {
    read: async () => undefined,
    request: async () => ({ status: 200, headers: {}, text: JSON.stringify({ items: [slice] }) }),
  })
  const { clusters } = await source.ask(new AbortController().signal, undefined)
  return clusters.map(({ server_url }) => server_url)
}

describe('the Kubernetes source', () => {
  it.each(['mpreg', 'ws'])('chooses the port named %s wherever it is listed', async (name) => {
    expect(await urlsIn({ http: 3000, [name]: 7400 })).toEqual(['ws://10.0.0.1:7400'])
  })

  it('never chooses the monitoring port', async () => {
    expect(await urlsIn({ monitoring: 7480, fabric: 7400 })).toEqual(['ws://10.0.0.1:7400'])
  })

  it('skips a pod that is published although it is not ready', async () => {
    expect(await urlsIn({ mpreg: 7400 }, { ready: true, serving: false })).toEqual([])
  })
})
