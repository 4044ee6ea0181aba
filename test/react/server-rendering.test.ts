import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { describe, expect, it, vi } from 'vitest'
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

  it('say that a provider is missing', () => {
    const Lone = () => useConnection().state
    expect(() => renderToString(createElement(Lone))).toThrow('needs an <MpregProvider>')
  })
})
