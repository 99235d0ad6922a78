import { html } from 'lit-html';

/** The grid size, in cells per side. */
const SIDE = 5;

/** Renders an identicon from a product's key, to make the product easy to recognize. @param {string} key */
export function mark(key) {
  // Hash the key with 32-bit FNV-1a to seed the color and pattern.
  let bits = 0x811c9dc5;
  for (const character of key) bits = Math.imul(bits ^ character.charCodeAt(0), 0x01000193) >>> 0;
  const hue = bits % 360;
  let path = '';
  for (let x = 0; x < SIDE / 2; x += 1) {
    for (let y = 0; y < SIDE; y += 1) {
      bits = (Math.imul(bits, 1_103_515_245) + 12_345) >>> 0;
      if ((bits >>> 16) % 5 >= 2) path += `M${x} ${y}h1v1h-1zM${SIDE - 1 - x} ${y}h1v1h-1z`;
    }
  }
  return html`<svg class="mark" viewBox="-1.5 -1.5 8 8" aria-hidden="true" .style=${`--hue: ${hue}`}>
    <path d=${path}></path>
  </svg>`;
}
