import { describe, expect, it } from 'vitest'
import {
  functionSample,
  nodeSample,
  queueSample,
  serviceSample,
  topicSample,
} from '../../../test/support/catalog-entries.ts'
import { RawJson } from '../../core/wire/index.ts'
import { governedNames, summaryOfEntry } from './entry-names.ts'

const summarized = (name: string, summary: object) =>
  functionSample(name, { rpc_summary: new RawJson(JSON.stringify(summary)) })

describe('the summary of a function', () => {
  it('is what the function announces, and is parsed only once', () => {
    const summary = { namespace: 'bank', summary: 'Pays.', capabilities: ['gpu'] }
    const entry = summarized('shop.pay', summary)
    expect(summaryOfEntry(entry)).toEqual(summary)
    expect(summaryOfEntry(entry)).toBe(summaryOfEntry(entry))
  })

  it('takes its namespace from the name if it is missing or malformed', () => {
    const malformed = summarized('shop.eu.pay', { namespace: 1, summary: 2, capabilities: 'x' })
    for (const entry of [functionSample('shop.eu.pay'), malformed])
      expect(summaryOfEntry(entry)).toEqual({ namespace: 'shop.eu', summary: '', capabilities: [] })
  })
})

describe('the names that the policy checks', () => {
  it('include the namespace of a function only if its name lies outside of it', () => {
    const entries = [
      functionSample('pay'),
      functionSample('shop.pay'),
      summarized('shopping.pay', { namespace: 'shop' }),
    ]
    expect(entries.map((entry) => governedNames('functions', entry))).toEqual([
      ['pay'],
      ['shop.pay'],
      ['shopping.pay', 'shop'],
    ])
  })

  it("are the literal start of each topic pattern, except for discovery's own topics", () => {
    const patterns = ['a.b', 'a.*.c', 'ab.#', 'ab*', '#', 'mpreg.discovery.delta']
    expect(governedNames('topics', topicSample('s', patterns))).toEqual([
      'a.b',
      'a',
      'ab',
      'ab',
      '',
    ])
  })

  it('are the name of a queue, the namespace of a service, and none for a node', () => {
    expect([
      governedNames('queues', queueSample('shop.orders')),
      governedNames('services', serviceSample('web', { namespace: 'shop' })),
      governedNames('nodes', nodeSample()),
    ]).toEqual([['shop.orders'], ['shop'], []])
  })
})
