import { describe, expect, it } from 'vitest'
import { Bench, NAMES, row, timed } from '../../../../test/support/judge-bench.ts'
import type { WorkCell, WorkLabels } from '../../../core/wire/index.ts'

const good = timed(80, 9)
const slow = timed(80, 450)
const failing = { ...good, failures: 80, errors: { no: { count: 80, example: 'canceled' } } }

const on = (service: string, instance = 1, release = `${service}-r1`): WorkLabels => ({
  service,
  node: `${service}-${instance}`,
  release,
})
const health = (cell: WorkCell, labels: WorkLabels) => row('route', 'GET /health', cell, labels)
const price = (cell: WorkCell, labels: WorkLabels) => row('call', 'price', cell, labels)
const query = (cell: WorkCell, labels: WorkLabels, caller?: string) =>
  row('dependency', 'pg:5432', cell, { ...labels, ...(caller && { caller }) })

function severalServices(): Bench {
  const bench = new Bench()
  bench.names = { ...NAMES, hasServices: true }
  return bench
}
const findings = (bench: Bench) => bench.roots().map(({ finding }) => finding)
const deploy = (bench: Bench, labels: WorkLabels) =>
  bench.changed({ kind: 'release', summary: `${labels.node} has ${labels.release}`, labels })

it('blames the one blocked instance of a service, however many other services there are', () => {
  const loop = (ms: number, labels: WorkLabels, count = 100) =>
    row('resource', 'event_loop', timed(count, ms), labels)
  const others = [on('stock', 1), ...[...'abcdefg'].map((name) => on(name))].map((one) =>
    loop(0.1, one),
  )
  const bench = severalServices()
  bench.run(8, [loop(0.1, on('stock', 2)), ...others])
  const blocked = [loop(300, on('stock', 2), 85), loop(0.1, on('stock', 2), 15)]
  expect(bench.run(3, [...blocked, ...others])).toEqual([
    expect.stringMatching(/stock-2 is blocked.* by 280 ms.*for other nodes/),
  ])
})

describe('a route that two services have', () => {
  it('may always be slower in one of them', () => {
    const rows = [health(good, on('orders')), health(slow, on('stock'))]
    expect(severalServices().run(40, rows)).toEqual([])
  })

  it('is two problems if it fails in both, and each names its service', () => {
    const bench = severalServices()
    bench.run(12, [health(good, on('orders')), health(good, on('stock'))])
    const summaries = bench.run(6, [health(failing, on('orders')), health(failing, on('stock'))])
    expect(summaries.toSorted()).toEqual([
      expect.stringContaining("requests for 'GET /health' of orders on orders-1 fail"),
      expect.stringContaining("requests for 'GET /health' of stock on stock-1 fail"),
    ])
    expect(findings(bench).map(({ command }) => /--service (\w+)/.exec(command)?.[1])).toEqual([
      'orders',
      'stock',
    ])
  })

  it('keeps the two baselines apart in a handover', () => {
    const bench = severalServices()
    bench.run(12, [health(good, on('orders')), health(slow, on('stock'))])
    bench.handOver()
    expect(bench.run(6, [health(slow, on('orders')), health(slow, on('stock'))])).toEqual([
      expect.stringContaining("'GET /health' of orders"),
    ])
  })
})

it('names no service in a fabric that has only one', () => {
  const bench = new Bench()
  const rows = (cell: WorkCell) => [
    health(cell, { service: 'shop', node: 'a' }),
    query(cell, { service: 'shop', node: 'a' }, 'route@shop:GET /health'),
  ]
  bench.run(12, rows(good))
  expect(bench.run(6, rows(failing))).toHaveLength(1)
  const texts = bench.roots().flatMap(({ consequences, finding }) => [finding, ...consequences])
  expect(texts).toHaveLength(2)
  for (const { command, evidence, remedy, summary } of texts)
    expect([summary, remedy, command, ...evidence].join(' ')).not.toContain('shop')
})

describe('a function that runs in two services', () => {
  it('may always be slower in one of them, also if that one joins later', () => {
    const bench = severalServices()
    bench.run(12, [price(good, on('web', 1)), price(good, on('web', 2))])
    const rows = [price(good, on('web', 1)), price(good, on('web', 2)), price(slow, on('batch'))]
    for (let minute = 0; minute < 6; minute++) expect(bench.run(6, rows)).toEqual([])
  })

  it('still has an instance that is worse than the others of its service', () => {
    const slower = timed(80, 90)
    const rows = [price(slow, on('batch')), price(good, on('web', 1)), price(slower, on('web', 2))]
    expect(severalServices().run(12, rows)).toEqual([
      expect.stringContaining("Calls of 'price' of web on web-2 take"),
    ])
  })

  it('names the service in which it has got worse, and not its release', () => {
    const bench = severalServices()
    const rows = (cell: WorkCell) => [
      price(good, on('web')),
      ...[1, 2].map((instance) => price(cell, on('batch', instance))),
    ]
    bench.run(12, rows(good))
    expect(bench.run(6, rows(failing))).toEqual([
      expect.stringContaining("calls of 'price' in batch fail"),
    ])
    expect(findings(bench)[0]?.remedy).toContain('look at what differs in batch.')
  })
})

describe('a database that two services share', () => {
  const rows = (cell: WorkCell, stock = on('stock'), orders = on('orders')) => [
    query(good, orders, 'route@orders:GET /'),
    query(cell, stock, 'route@stock:GET /'),
  ]

  it('blames the route whose queries fail, and neither its release nor its node', () => {
    const bench = severalServices()
    bench.run(12, rows(good))
    expect(bench.run(6, rows(failing))).toEqual([
      expect.stringContaining("requests to pg:5432 from route 'GET /' of stock fail"),
    ])
    expect(findings(bench)[0]?.remedy).not.toMatch(/release|Other nodes/)
  })

  it('does the same for the roles of one program, which have no service of their own', () => {
    const bench = new Bench()
    const ofRoles = (cell: WorkCell) => [
      query(good, { service: 'shop', node: 'a', release: 'r1' }, 'call:price'),
      query(cell, { service: 'shop', node: 'b', release: 'r2' }, 'call:stock'),
    ]
    bench.run(12, ofRoles(good))
    expect(bench.run(6, ofRoles(failing))).toEqual([expect.stringContaining("from 'stock' fail")])
  })

  it('blames a release although another service has long had one of that name', () => {
    const bench = severalServices()
    const orders = on('orders', 1, 'r7')
    bench.run(6, rows(good))
    deploy(bench, orders)
    bench.run(12, rows(good, on('stock'), orders))
    deploy(bench, on('stock', 2, 'r7'))
    expect(bench.run(6, rows(failing, on('stock', 2, 'r7'), orders))).toEqual([
      expect.stringContaining('stock-2 has r7'),
    ])
  })
})

describe('the release of a caller', () => {
  const called = (cell: WorkCell) => [
    price(cell, { ...on('pricing'), entry: 'web-1', caller: 'route@web:GET /' }),
  ]

  it('does not explain the failures of another service', () => {
    const bench = severalServices()
    bench.run(12, called(good))
    deploy(bench, on('web', 1, 'r2'))
    expect(bench.run(6, called(failing))).toEqual([expect.not.stringContaining('r2')])
    expect(findings(bench)[0]?.remedy).not.toContain('Undo')
  })

  it('explains more calls from that caller', () => {
    const bench = severalServices()
    bench.run(30, called(good))
    deploy(bench, on('web', 1, 'r2'))
    bench.run(12, called(timed(1_600, 9)))
    expect(bench.found.map(({ change, symptom }) => [symptom, change?.summary])).toEqual([
      ['surged', 'web-1 has r2'],
    ])
  })
})

describe('the baselines of 0.8.0, in which no route has a service', () => {
  const rows = (cell: WorkCell, service?: string) => {
    const labels = { node: 'a', ...(service && { service }) }
    return [
      health(cell, labels),
      query(good, labels, `route${service ? `@${service}` : ''}:GET /health`),
      query(good, labels, 'call:price'),
    ]
  }
  function upgraded(): Bench {
    const bench = new Bench()
    bench.run(60, rows(good))
    bench.handOver()
    return bench
  }

  it('find no traffic that has stopped or surged', () => {
    const bench = upgraded()
    for (let interval = 0; interval < 40; interval++) {
      bench.run(1, rows(good, 'shop'))
      expect(bench.found).toEqual([])
    }
  })

  it('find a route that is slow from the upgrade on', () => {
    expect(upgraded().run(8, rows(slow, 'shop'))).toEqual([
      expect.stringContaining("Requests for 'GET /health' on a take"),
    ])
  })
})
