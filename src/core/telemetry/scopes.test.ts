import { describe, expect, it } from 'vitest'
import { createLogScopes, diagnosticChannels, moduleName } from './scopes.ts'

const { components, selects, warnings } = createLogScopes({
  queue: { component: 'queues', aliases: ['core.message_queue'] },
  'fabric.queue': { component: 'messages for several clusters', aliases: [] },
  'fabric.queue_federation': { component: 'queues of others', aliases: [] },
  'queue.manager': { component: 'queues made', aliases: ['core.message_queue_manager'] },
})

/** Components a configured scope selects. */
function selectedBy(configured: string): string[] {
  return Object.keys(components).filter((scope) => selects(configured, scope))
}

describe('debug scopes', () => {
  it('select by prefix, with or without the leading mpreg.', () => {
    expect(selectedBy('fabric.queue')).toEqual(['fabric.queue', 'fabric.queue_federation'])
    expect(selectedBy('mpreg.fabric.queue')).toEqual(['fabric.queue', 'fabric.queue_federation'])
    expect(selectedBy(' core.timer ')).toEqual(['core.timer'])
  })

  it('select by module names of the Python implementation', () => {
    expect(selectedBy('mpreg.core.message_queue')).toEqual(['queue', 'queue.manager'])
    expect(selectedBy('core.message_queue_manager')).toEqual(['queue.manager'])
    expect(selectedBy('fabric.route_key_gossip')).toEqual(['fabric.route_control'])
    expect(selectedBy('mpreg.server')).toEqual(['server', 'pubsub', 'goodbye'])
  })

  it('select everything as mpreg, and nothing when blank or unknown', () => {
    expect(selectedBy('mpreg')).toEqual(Object.keys(components))
    expect([
      ...selectedBy(''),
      ...selectedBy('  '),
      ...selectedBy('Fabric'),
      ...selectedBy('mpreg.nothing'),
    ]).toEqual([])
  })

  it('each select at least the component of that name', () => {
    for (const scope of Object.keys(components)) {
      expect(selectedBy(scope)).toContain(scope)
      expect(selectedBy(moduleName(scope))).toContain(scope)
    }
  })
})

describe('the warning about a scope', () => {
  it('names the nearest valid one', () => {
    expect(warnings(['fabric.gosip', 'mpreg.fabric.ruoter', 'peer_dail', 'zzzzzzzzzzz'])).toEqual([
      'no component logs under "fabric.gosip", did you mean "fabric.gossip"?',
      'no component logs under "mpreg.fabric.ruoter", did you mean "fabric.router"?',
      'no component logs under "peer_dail", did you mean "peer_dial"?',
      'no component logs under "zzzzzzzzzzz"',
    ])
  })

  it('is not given for components that exist, prefixes, aliases, channels and blanks', () => {
    const valid = [
      ...Object.keys(components),
      ...diagnosticChannels,
      'fabric',
      'mpreg.core.trans',
      'core.task_manager',
      '',
      ' ',
    ]
    expect(warnings(valid)).toEqual([])
  })
})
