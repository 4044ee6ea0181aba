/**
 * The MPREG dashboard shows what is wrong with the fabric, since when, why, and what to do about
 * it. Start reading at data/fabric.ts, which holds its state.
 */
import { render } from 'preact'
import { followLinks } from './address.ts'
import { start } from './data/live.ts'
import { followKeys } from './keys.ts'
import { Page } from './page.tsx'
import { applyPreferences } from './preferences.ts'
import './style/base.css'
import './style/frame.css'
import './style/tables.css'
import './style/problems.css'
import './style/charts.css'
import './style/fields.css'
import './style/actions.css'
import './style/map.css'
import './style/jobs.css'
import './style/investigation.css'
import './style/traces.css'
import './style/touch.css'

applyPreferences()
followLinks()
followKeys()
start()
render(<Page />, document.body)
