/** What the paths under `/profiles` need from a node. */
import type { Profile, ProfileKind } from '../../../core/wire/index.ts'

export interface ProfileViews {
  /**
   * Rejects with `RequestRefusal` if the node is unknown or gives no profile.
   * @param node A name or URL. Without it, the serving node is profiled.
   */
  take(node: string | undefined, kind: ProfileKind, seconds: number): Promise<Profile>
  find(id: string): Promise<Profile | undefined>
}
