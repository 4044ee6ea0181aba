/** Incidents in which one node crashes, is configured differently, or reaches a limit. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ERROR_RATE_ALERT } from '../harness/judge.ts'
import { caller, work } from '../harness/parts.ts'
import { allOf, continues, counted, failing } from '../harness/provocation.ts'
import type { Incident, NodePlan, ProgramPlan } from '../harness/scenario.ts'

function serving(fun: string, ms: number): NodePlan {
  return {
    setUp(node) {
      node.register(fun, async (no: number) => {
        await work(ms)
        return no
      })
    },
  }
}

const pricing = serving('price.quote', 8)

/** The node crashes about six times in two minutes. */
export const crashLoop: Incident = {
  name: 'crash-loop',
  file: import.meta.url,
  // A node needs a disk to remember why it crashed.
  storage: 'sqlite',
  nodes: {
    'web-1': {},
    'api-1': pricing,
    'api-2': {
      isSupervised: true,
      setUp(node, role) {
        pricing.setUp?.(node, role)
        const delayMs = role.isFaulty() ? 17_000 : 0
        role.onFault(() => setTimeout(() => readFileSync(join(role.folder, 'rates.json')), delayMs))
      },
    },
  },
  programs: { storefront: caller('price.quote', 10) },
  provoked: counted('crashes', 3),
  truth: {
    headline: ['api-2', /crash|restart/i],
    details: [/ENOENT|rates\.json/],
    symptoms: ['api-2', 'price.quote', ERROR_RATE_ALERT],
  },
}

function reportsThrough(node: string): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connect(node)
      role.repeat(`through ${node}`, 5, (no) => client.call('report.build', no))
    },
  }
}

export const settingDiffers: Incident = {
  name: 'setting-differs',
  file: import.meta.url,
  // The client of api-2 keeps calling, so a longer drain would only delay the fault.
  settings: { drainSeconds: 3 },
  nodes: { 'web-1': {}, 'api-1': {}, 'api-2': {}, 'api-3': serving('report.build', 1_500) },
  programs: { 'reporting-1': reportsThrough('api-1'), 'reporting-2': reportsThrough('api-2') },
  inject: (stage) => stage.deploy(['api-2'], { settings: { rpcRequestTimeoutSeconds: 1 } }),
  provoked: allOf(failing('through api-2', 0.8), continues('through api-1')),
  truth: {
    headline: ['api-2'],
    details: [/rpc_request_timeout_seconds|rpcRequestTimeoutSeconds/],
    symptoms: ['api-2', ERROR_RATE_ALERT],
    wrongCauses: [/^(?!.*api-2).*(report\.build|api-3)/],
  },
}

export const descriptorsUsedUp: Incident = {
  name: 'descriptors-used-up',
  file: import.meta.url,
  nodes: {
    'web-1': {},
    'api-1': { ...serving('image.locate', 8), descriptorsMax: 256 },
    'api-2': pricing,
  },
  programs: {
    // It opens a connection for each request, and with the fault it no longer closes them.
    'image-proxy': {
      run(role) {
        role.repeat('image requests', 8, async (no) => {
          const client = await role.connect('api-1', { connectTimeoutMs: 3_000, reconnect: false })
          await client.call('image.locate', no)
          if (!role.isFaulty()) await client.close()
        })
      },
    },
    storefront: caller('price.quote', 8),
  },
  provoked: failing('image requests', 0.5),
  truth: {
    headline: ['api-1', /descriptor|open files|EMFILE/i],
    details: ['image-proxy'],
    symptoms: ['api-1', 'image-proxy', 'image.locate'],
    wrongCauses: [/firewall|monitoring|can ?not reach/i],
  },
}
