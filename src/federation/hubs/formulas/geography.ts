/** Positions of hubs and clusters, and the distance between them. */

/** A geographic position, in degrees. */
export interface Coordinates {
  readonly latitude: number
  readonly longitude: number
}

const EARTH_RADIUS_KM = 6_371

/** Returns the great-circle distance in kilometres, using the haversine formula. */
export function greatCircleKm(a: Coordinates, b: Coordinates): number {
  const latitudes = Math.sin(radians(b.latitude - a.latitude) / 2)
  const longitudes = Math.sin(radians(b.longitude - a.longitude) / 2)
  const h =
    latitudes * latitudes +
    Math.cos(radians(a.latitude)) * Math.cos(radians(b.latitude)) * longitudes * longitudes
  return 2 * EARTH_RADIUS_KM * Math.asin(Math.min(1, Math.sqrt(h)))
}

function radians(degrees: number): number {
  return (degrees * Math.PI) / 180
}
