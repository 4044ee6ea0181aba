import { AsyncLocalStorage } from 'node:async_hooks'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { describe, expect, it, vi } from 'vitest'
import { createHooks, type Hooks } from '../../../src/react.ts'
import { app, useConnection } from './page.ts'

describe('the hooks on a server', () => {
  it('render their initial state, and open no connection', async () => {
    using sockets = vi.spyOn(globalThis, 'WebSocket')
    const html = renderToString(app({ url: 'ws://127.0.0.1:1', order: '1', job: 'a', name: 'ann' }))
    await new Promise(setImmediate)
    expect(html.replaceAll('&quot;', '"')).toContain(
      '<pre>{"state":"connecting","heard":[],"gap":null,"kept":[],"isSubscribed":false,"members":[],"errors":[]}</pre>',
    )
    expect(sockets).not.toHaveBeenCalled()
  })

  it('render the same in Next.js, where they must not call the React that they import', () => {
    const read = (hooks: Hooks<unknown>) => [
      hooks.useConnection(),
      hooks.useSubscription('a'),
      hooks.usePresence('a'),
      hooks.useJob('a', '1'),
      hooks.useWorkflow('a', '1'),
      hooks.useOutput('a', '1'),
    ]
    const ordinary = createHooks()
    const rendered: unknown[] = []
    const Reader = () => rendered.push(...read(ordinary))
    renderToString(createElement(ordinary.MpregProvider, { url: '/live' }, createElement(Reader)))
    vi.stubGlobal('AsyncLocalStorage', AsyncLocalStorage)
    const inNext = createHooks()
    vi.unstubAllGlobals()
    expect(rendered).toHaveLength(Object.keys(ordinary).length - 1)
    // Outside a render, every hook of React throws.
    expect(read(inNext)).toStrictEqual(rendered)
  })

  it('say that a provider is missing', () => {
    const Lone = () => useConnection().state
    expect(() => renderToString(createElement(Lone))).toThrow('needs an <MpregProvider>')
  })
})
