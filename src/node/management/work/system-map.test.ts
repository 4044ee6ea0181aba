import { expect, it } from 'vitest'
import { row, timed } from '../../../../test/support/judge-bench.ts'
import type { WorkRow } from '../../../core/wire/index.ts'
import { systemMapOf } from './system-map.ts'

function edgesOf(...rows: WorkRow[]): string[] {
  const instances = ['web', 'pricing'].map((service) => ({ name: `${service}-1`, service }))
  const { edges } = systemMapOf({ rows, seconds: 10, stores: new Set(), instances })
  return edges.map(({ count, from, to }) => `${from} > ${to}: ${count}`).sort()
}

const caller = 'route@web:GET /'
const times = (count: number) => timed(count, 5)

it('divides the requests to a gateway among the services behind it', () => {
  expect(
    edgesOf(
      row('dependency', 'gateway:80', times(30), { service: 'web', caller }),
      row('route', 'GET /a', times(10), { service: 'orders', caller, via: 'gateway:80' }),
      row('route', 'GET /b', times(20), { service: 'stock', caller, via: 'gateway:80' }),
    ),
  ).toEqual(['service:web > service:orders: 10', 'service:web > service:stock: 20'])
})

it('counts the requests that never arrived, also those of a caller that has reached nothing', () => {
  expect(
    edgesOf(
      row('dependency', 'stock:80', times(30), { service: 'web', caller }),
      row('dependency', 'stock:80', times(7), { service: 'mailer' }),
      row('route', 'GET /b', times(20), { service: 'stock', caller, via: 'stock:80' }),
    ),
  ).toEqual(['service:mailer > service:stock: 7', 'service:web > service:stock: 30'])
})

it.each([
  [10, []],
  [40, ['program:(HTTP clients) > service:stock: 40']],
])('shows %i unrecognised requests as visitors only if no caller has sent them', (count, shown) => {
  expect(
    edgesOf(
      row('dependency', 'stock:80', times(30), { service: 'web', caller }),
      row('route', 'GET /b', times(20), { service: 'stock', caller, via: 'stock:80' }),
      row('route', 'GET /b', times(count), { service: 'stock' }),
    ),
  ).toEqual([...shown, 'service:web > service:stock: 30'])
})

it('divides the calls of a function among the services that run it, and leaves out local calls', () => {
  const asked = (callee: string, count: number) =>
    row('call', 'price', times(count), { operation: 'asked', service: 'web', caller, callee })
  expect(
    edgesOf(
      asked('web-1', 5),
      asked('pricing-1', 8),
      row('call', 'price', times(5), { service: 'web', caller }),
      row('call', 'price', times(8), { service: 'pricing', caller }),
      row('call', 'price', times(3), { service: 'pricing', program: 'cron' }),
    ),
  ).toEqual(['program:cron > service:pricing: 3', 'service:web > service:pricing: 8'])
})

it('leads through a queue from its sender to its consumer, whichever node has the queue', () => {
  const labels = { service: 'keeper', program: 'server' }
  expect(
    edgesOf(
      row('message', 'mails', times(9), { ...labels, operation: 'send', caller }),
      row('message', 'mails', times(8), { ...labels, operation: 'handle' }),
      row('dependency', 'smtp.test', times(8), { service: 'mailer', caller: 'message:mails' }),
    ),
  ).toEqual([
    'message:mails > service:mailer: 8',
    'service:mailer > dependency:smtp.test: 8',
    'service:web > message:mails: 9',
  ])
})

it('leads the requests to a gateway to the dead service that has served their caller', () => {
  const other = 'route@web:GET /cart'
  const rows = [
    row('dependency', 'gateway:80', times(30), { service: 'web', caller }),
    row('dependency', 'gateway:80', times(7), { service: 'web', caller: other }),
    row('route', 'GET /a', times(30), { service: 'orders', caller, via: 'gateway:80' }),
  ]
  const served = [
    { via: 'gateway:80', caller, service: 'former' },
    { via: 'gateway:80', caller: other, service: 'stock' },
  ]
  const { edges } = systemMapOf({ rows, seconds: 10, stores: new Set(), instances: [], served })
  expect(edges.map(({ count, to }) => [to, count])).toEqual([
    ['service:orders', 30],
    ['service:stock', 7],
  ])
})
