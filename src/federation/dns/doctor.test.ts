import { describe, expect, it } from 'vitest'
import type { Examination } from '../../core/telemetry/index.ts'
import { type DnsFacts, dnsDoctor, type ServiceTrouble } from './doctor.ts'

const web: ServiceTrouble = {
  name: 'web',
  namespace: 'shop',
  port: 80,
  since: 5,
  reason: 'port 80 does not answer',
}

const CASES: Readonly<
  Record<
    string,
    { readonly services: readonly ServiceTrouble[]; readonly finds: readonly string[] }
  >
> = {
  'services that answer': { services: [], finds: [] },
  'a service that does not answer': {
    services: [web],
    finds: ['warning service_unhealthy a web.shop:80'],
  },
}

describe('the doctor on services', () => {
  it.each(Object.entries(CASES))('examines %s', (_what, { finds, services }) => {
    const nodes = [{ node_id: 'a', unhealthy_services: services }]
    const found = dnsDoctor.examine({ nodes } as unknown as Examination<DnsFacts>)
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })
})
