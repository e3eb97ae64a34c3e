"use strict";
// The page's style sheet and scripts lie in it compressed, as the trial does. The policy knows the hashes of what comes out.
async function unpacked(id) {
  const bytes = Uint8Array.from(atob(document.getElementById(id).textContent), (c) => c.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"))).text();
}
async function add(tag) {
  const element = document.createElement(tag);
  element.textContent = await unpacked(tag);
  document.body.append(element);
}
add("style").then(() => add("script"));
