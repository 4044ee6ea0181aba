import { describe, expect, it } from 'vitest'
import { supervisorOf } from './supervisor.ts'

const OWN = { pid: 700, ppid: 600 }

describe('the detected process supervisor', () => {
  it.each([
    ['systemd', { INVOCATION_ID: 'a', SYSTEMD_EXEC_PID: '700' }, OWN],
    ['systemd', { NOTIFY_SOCKET: '/run/systemd/notify', SYSTEMD_EXEC_PID: '600' }, OWN],
    ['systemd', { INVOCATION_ID: 'a' }, OWN],
    ['pm2', { pm_id: '0' }, OWN],
    ['the container engine', { KUBERNETES_SERVICE_HOST: '10.0.0.1' }, { pid: 1, ppid: 0 }],
    ['the container engine', { container: 'podman' }, { pid: 7, ppid: 1 }],
  ])('can be %s', (name, environment, own) => {
    expect(supervisorOf(null, environment, own)).toBe(name)
  })

  it('is not inherited from the terminal in which the process was started', () => {
    const inherited = { INVOCATION_ID: 'a', SYSTEMD_EXEC_PID: '55' }
    expect(supervisorOf(null, inherited, OWN)).toBeUndefined()
    expect(supervisorOf(null, { container: 'podman' }, OWN)).toBeUndefined()
  })

  it('can be overridden by the setting', () => {
    expect(supervisorOf(true, {}, OWN)).toBe('its supervisor')
    expect(supervisorOf(false, { pm_id: '0' }, OWN)).toBeUndefined()
  })
})
