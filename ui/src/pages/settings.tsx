/**
 * The settings page has the theme and the keyboard shortcuts, and shows which node serves the
 * dashboard and what the user may do.
 */
import { link } from '../address.ts'
import { signOut } from '../data/api.ts'
import { mayReadChanges, who } from '../data/fabric.ts'
import { connect } from '../data/live.ts'
import { ENTRIES } from '../frame.tsx'
import { Name } from '../parts/links.tsx'
import { Facts } from '../parts/listing.tsx'
import { singleKeys, type Theme, theme } from '../preferences.ts'
import { named, visible } from '../words.ts'
import { TokenForm } from './sign-in.tsx'

const THEMES: Readonly<Record<Theme, string>> = {
  system: 'As the system',
  light: 'Light',
  dark: 'Dark',
}
const PERMISSIONS: Readonly<Record<string, string>> = {
  read: 'read',
  read_changes: 'see who changed what',
  acknowledge: 'acknowledge problems',
  operate: 'operate nodes and queues',
  administer: 'create tokens, and force refused actions',
}
const OTHER_KEYS = [
  ['/', 'Search, as Ctrl-K does'],
  ['j k', 'Next and previous row'],
  ['Enter', 'Open the row'],
  ['Space', 'Pause or resume'],
  ['w', 'The overview for a big screen'],
  ['Esc', 'Leave the big screen'],
  ['t', 'Light or dark'],
  ['?', 'This page'],
] as const

export function Settings() {
  const me = who.value
  return (
    <>
      <h1>Settings</h1>
      <section>
        <h2>Light or dark</h2>
        <div class="filters">
          {Object.entries(THEMES).map(([name, title]) => (
            <label key={name}>
              <input
                type="radio"
                name="theme"
                checked={theme.value === name}
                onChange={() => (theme.value = name as Theme)}
              />
              {title}
            </label>
          ))}
        </div>
      </section>
      <section>
        <h2>Keys</h2>
        <div class="filters">
          <label>
            <input
              type="checkbox"
              checked={singleKeys.value}
              onChange={() => (singleKeys.value = !singleKeys.value)}
            />
            Single keys are on
          </label>
        </div>
        <dl class="keys">
          {[
            ...ENTRIES.flatMap(({ key, title }) =>
              key === undefined ? [] : [[key, title] as const],
            ),
            ...OTHER_KEYS,
          ].map(([key, what]) => (
            <div key={key}>
              <dt>
                <kbd>{key}</kbd>
              </dt>
              <dd>{what}</dd>
            </div>
          ))}
        </dl>
      </section>
      {me !== undefined && (
        <section>
          <h2>Who answers</h2>
          <Facts>
            {[
              [
                'Node',
                <Name key="" kind="node" id={me.node.node_id}>
                  {me.node.name}
                </Name>,
              ],
              ['Its version', named(me.node.version)],
              ['You are', named(me.actor)],
              ['You may', me.permissions.map((one) => PERMISSIONS[one] ?? visible(one)).join(', ')],
            ]}
          </Facts>
          {mayReadChanges() && (
            <p class="quiet">
              <a href={link('/settings/nodes')}>Settings that differ between the nodes</a>
            </p>
          )}
          {me.permissions.includes('administer') && (
            <p class="quiet">
              <a href={link('/tokens')}>Tokens for people and applications</a>
            </p>
          )}
          {me.csrf_token !== null && (
            <button type="button" class="act" onClick={() => signOut().then(connect)}>
              Sign out
            </button>
          )}
          {me.csrf_token === null && me.can_sign_in && (
            <>
              <p class="quiet">An operator’s token allows more actions.</p>
              <TokenForm title="Sign in" />
            </>
          )}
        </section>
      )}
    </>
  )
}
