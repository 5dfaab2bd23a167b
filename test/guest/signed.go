package guest

// signed is amd64 with the loaders that the distribution has had signed for Secure Boot. Its kernels are signed anyway.
func signed() platform {
	p := amd64()
	p.signed, p.modules = true, []string{"efivarfs"} // by which a guest asks its firmware about Secure Boot
	return p
}

// signedLoaders replaces the loader among the files of an EFI system partition: the firmware starts shim, which Microsoft has signed, and that starts GRUB.
func (d disk) signedLoaders(w *workshop, files map[string]string) (err error) {
	if files["EFI/BOOT/"+w.apt.uefi], err = w.unpacked("usr/lib/shim/shimx64.efi.signed.latest", "usr/lib/shim/shimx64.efi.signed"); err != nil {
		return err
	}
	if files["EFI/BOOT/grubx64.efi"], err = w.unpacked("usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed"); err != nil {
		return err
	}
	for _, distribution := range []string{"debian", "ubuntu"} { // each GRUB looks in the directory of its own
		files["EFI/"+distribution+"/grub.cfg"] = w.path("boot/grub.cfg")
	}
	return w.write("boot/grub.cfg", []byte("linux /vmlinuz "+d.cmdline+"\ninitrd /initrd\nboot\n"), 0o644)
}
