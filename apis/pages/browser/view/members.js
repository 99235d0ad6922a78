// A member of teams only has the pages of queues. The others are about jobs and the whole system.

/** The addresses of those other pages, as the navigation links to them. */
const GLOBAL_PAGES = ['./kind', './docs'];

/** Returns where a member goes instead of this page, or undefined if the page is for members, too. */
function pageInstead() {
  const { classList } = document.body;
  if (classList.contains('desk') || classList.contains('queues')) return undefined;
  const words = new URLSearchParams(location.search).get('q');
  return `${words ? `desk?${new URLSearchParams({ search: words })}` : 'queues'}${location.hash}`;
}

/** Leads a member away from the pages that would refuse them, and hides the links to those. @param {boolean} isMember */
export function guideMembers(isMember) {
  const instead = isMember ? pageInstead() : undefined;
  if (instead !== undefined) location.replace(instead);
  for (const link of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('.sections a')))
    if (GLOBAL_PAGES.includes(link.getAttribute('href') ?? '') || link.dataset.text === 'nav.messages')
      link.hidden = isMember;
}
