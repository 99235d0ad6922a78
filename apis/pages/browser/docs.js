// Loads the light edition's list of endpoints with the dashboard's token.
import { DESK_TOKEN } from './view/request.js';

// The page may have a trailing slash, so only the address of this script tells where the dashboard is.
const token = localStorage.getItem(new URL('.', import.meta.url).pathname.slice(1) + DESK_TOKEN);
const answer = token ? await fetch(location.href, { headers: { 'x-desk-token': token } }) : undefined;
if (answer?.ok) document.body.replaceWith(new DOMParser().parseFromString(await answer.text(), 'text/html').body);
